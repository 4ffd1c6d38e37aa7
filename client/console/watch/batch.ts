import { itemsOf, membersOf } from '../api/json-text.ts'

/** The changes made by one or more transactions. */
export interface Batch {
  /** The last revision that the batch covers. */
  readonly revision: number
  readonly changes: readonly KeyChange[]
  /** Whether only the last change to each key is included. */
  readonly isMerged: boolean
  /** Whether the batch lists every watched entry, rather than only the entries that changed. */
  readonly isReset: boolean
}

export interface KeyChange {
  readonly key: string
  /** The new value as JSON text, or undefined if the key was deleted. */
  readonly value: string | undefined
  /** The number of times that the key has been overwritten, which is 0 for a new key. */
  readonly version: string
  readonly revision: string
}

/** Parses the JSON data of a watch event. */
export function parseBatch(json: string): Batch {
  const members = membersOf(json)
  return {
    revision: Number(members.get('revision')),
    changes: itemsOf(members.get('changes') ?? '[]').map(parseChange),
    isMerged: members.get('merged') === 'true',
    isReset: members.get('reset') === 'true',
  }
}

function parseChange(json: string): KeyChange {
  const members = membersOf(json)
  const value = members.get('value')
  return {
    key: JSON.parse(members.get('key') ?? '""'),
    value: value === 'null' ? undefined : value,
    version: members.get('version') ?? '0',
    revision: members.get('revision') ?? '0',
  }
}
