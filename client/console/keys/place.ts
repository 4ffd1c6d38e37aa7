import { route, urlOf } from '../route.ts'

const DEFAULT_SEPARATOR = '/'

/** The state of the Data page that its URL contains. */
interface Place {
  /** The search for key names. */
  readonly text: string
  readonly separator: string
  /** The folder that is shown as a table, and the filter on its values. */
  readonly folder: string | null
  readonly filter: string
  readonly key: string | null
}

export function currentPlace(): Place {
  const { path, query } = route.value
  return {
    text: path,
    separator: query.get('separator') ?? DEFAULT_SEPARATOR,
    folder: query.get('folder'),
    filter: query.get('filter') ?? '',
    key: query.get('key'),
  }
}

/** The URL of the current place with some changes. */
export function urlWith(changed: Partial<Place>): string {
  const { text, separator, folder, filter, key } = { ...currentPlace(), ...changed }
  return urlOf('data', text, {
    ...(separator !== DEFAULT_SEPARATOR && { separator }),
    ...(folder !== null && { folder }),
    ...(folder !== null && filter !== '' && { filter }),
    ...(key !== null && { key }),
  })
}
