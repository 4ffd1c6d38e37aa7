import { route, urlOf } from '../route.ts'

const DEFAULT_SEPARATOR = '/'

/** The part of the Data page's state that is stored in the URL. */
interface UrlState {
  /** The text to search for in key names. */
  readonly text: string
  readonly separator: string
  /** The folder to show as a table. Only rows that match `filter` are shown. */
  readonly folder: string | null
  readonly filter: string
  readonly key: string | null
}

export function currentUrlState(): UrlState {
  const { path, query } = route.value
  return {
    text: path,
    separator: query.get('separator') ?? DEFAULT_SEPARATOR,
    folder: query.get('folder'),
    filter: query.get('filter') ?? '',
    key: query.get('key'),
  }
}

/** Returns the Data page's current URL with the given fields replaced. */
export function urlWith(changed: Partial<UrlState>): string {
  const { text, separator, folder, filter, key } = { ...currentUrlState(), ...changed }
  return urlOf('data', text, {
    ...(separator !== DEFAULT_SEPARATOR && { separator }),
    ...(folder !== null && { folder }),
    ...(folder !== null && filter !== '' && { filter }),
    ...(key !== null && { key }),
  })
}
