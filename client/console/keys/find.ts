import { computed, signal } from '@preact/signals'
import { isProblem, Problem } from '../api/ask.ts'
import { readValue } from '../api/read.ts'
import { token } from '../api/token.ts'

/** The number of keys that one request reads. It takes the leader a few milliseconds. */
const READS_MAX = 1_000
const ITEMS_MAX = 200

/** What the keys below it have in common, up to a separator; or one key. */
export interface Item {
  readonly type: 'folder' | 'key'
  readonly name: string
}

/** Where to look for what. */
export interface Search {
  readonly prefix: string
  /** What the keys contain, in any case; empty: all keys with the prefix. */
  readonly text: string
  /** The character at which folders end; empty: there are none. */
  readonly separator: string
  readonly foldersOnly?: boolean
}

/** Where a search goes on: behind a key, or from a text that follows the prefix. */
export interface Place {
  readonly after: string | null
  readonly from: string | null
}

export const START: Place = { after: null, from: null }

export interface Found {
  readonly items: readonly Item[]
  /** The number of keys that were read for them. */
  readonly reads: number
  /** Null: everything was searched. */
  readonly next: Place | null
}

/**
 * Reads a few keys at a time. When these end inside of a folder, it goes on behind the folder. Positions in the key in lower case are
 * used for the key itself: the few characters for which they differ make folders that end further down.
 */
const FIND = `
last = $after; start = $from; items = []; reads = 0; size = min(10, $reads); next = null;
for step in range(100) {
  entries = scan $prefix from start after last limit size;
  folder = null;
  for key, value in entries {
    if contains(lower(key), $text) && (folder == null || !starts(key, folder)) {
      folder = null;
      at = len($prefix);
      if $text != "" { at = max(at, len(split(lower(key), $text)[0]) + len($text)); }
      parts = split(slice(key, at), $separator);
      if len(parts) > 1 {
        folder = slice(key, 0, at) + parts[0] + $separator;
        items += [{type: "folder", name: folder}];
      } else if !$foldersOnly { items += [{type: "key", name: key}]; }
    }
  }
  reads += len(entries);
  if len(entries) < size { next = null; break; }
  if folder != null && starts(entries[size - 1][0], folder) {
    last = null;
    start = slice(folder, len($prefix), -1) + $behind;
    size = min(10, $reads);
  } else { last = entries[size - 1][0]; start = null; size = min(500, $reads); }
  next = {"after": last, "from": start};
  if reads >= $reads || len(items) >= $items { break; }
}
return {items: items, reads: reads, next: next};`

/** Finds keys and folders. The work is bounded, so `next` can be set although nothing was found. */
export async function find(
  { prefix, text, separator, foldersOnly = false }: Search,
  place: Place,
  signal: AbortSignal,
): Promise<Found> {
  // Keys have no U+0000, so no key is divided by it.
  const end = separator === '' ? '\0' : separator
  const behind = String.fromCharCode(end.charCodeAt(0) + 1)
  const parameters = { prefix, text: text.toLowerCase(), separator: end, behind, foldersOnly, ...place }
  // Large values cost more, so fewer of them fit into a request.
  for (let reads = READS_MAX; ; reads = Math.ceil(reads / 20)) {
    try {
      return await readValue<Found>(FIND, { ...parameters, reads, items: ITEMS_MAX }, signal)
    } catch (error) {
      if (!isProblem(error, 'limit_exceeded') || reads === 1) throw error
    }
  }
}

const ALL: readonly string[] = ['']

const learned = signal<{ readonly token: string; readonly prefixes: readonly string[] } | null>(null)

/** Prefixes of the keys that the present access token may read. An empty one stands for all keys, until a request is refused. */
export const readable = computed(() => (learned.value?.token === token.value ? learned.value.prefixes : ALL))

/** Returns whether the error has told what the token may read. */
export function learnFrom(error: unknown): boolean {
  if (readable.value !== ALL || !(error instanceof Problem) || !error.readable?.length) return false
  const all = error.readable
  const prefixes = all.filter((prefix) => !all.some((other) => other !== prefix && prefix.startsWith(other)))
  learned.value = { token: token.value, prefixes }
  return true
}
