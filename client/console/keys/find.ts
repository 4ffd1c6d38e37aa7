import { computed, signal } from '@preact/signals'
import { isProblem, Problem } from '../api/ask.ts'
import { readValue } from '../api/read.ts'
import { token } from '../api/token.ts'

/** The number of keys to read per request. Reading this many takes a few milliseconds on the leader. */
const READS_MAX = 1_000
const ITEMS_MAX = 200

/** A single key, or a folder: a common key prefix that ends with a separator. */
export interface Item {
  readonly type: 'folder' | 'key'
  readonly name: string
}

/** The parameters of a key search. */
export interface Search {
  readonly prefix: string
  /** The substring to search for in keys, ignoring case. If empty, all keys with the prefix match. */
  readonly text: string
  /** The character that ends a folder name. If this is the empty string, keys are not grouped into folders. */
  readonly separator: string
  readonly foldersOnly?: boolean
}

/**
 * The position at which a search resumes. The remaining keys satisfy `key > after` and `key >= prefix + from`. A null
 * bound is ignored.
 */
export interface SearchCursor {
  readonly after: string | null
  readonly from: string | null
}

export const START: SearchCursor = { after: null, from: null }

export interface SearchResult {
  readonly items: readonly Item[]
  /** The number of keys read to find the items. */
  readonly reads: number
  /** Where to resume the search, or null if it is complete. */
  readonly next: SearchCursor | null
}

/**
 * The program that finds keys and folders. It scans keys in small batches. If a batch ends inside a folder, the scan
 * skips the rest of that folder.
 *
 * A folder name ends at the first separator after the match. For example, searching for `ann` groups the key
 * `user/anna/cart` into the folder `user/anna/`.
 *
 * Known limitation: the match is located in a lowercased copy of the key, and a few characters get longer when
 * lowercased. A key that contains such characters may be grouped into a deeper folder.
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

/**
 * Finds keys and folders. Each call reads a limited number of keys, so an empty result does not mean that the search is
 * over. Continue until the result's `next` is null.
 */
export async function find(
  { prefix, text, separator, foldersOnly = false }: Search,
  place: SearchCursor,
  signal: AbortSignal,
): Promise<SearchResult> {
  // To disable folders, use U+0000 as the separator, because no key can contain it.
  const end = separator === '' ? '\0' : separator
  const behind = String.fromCharCode(end.charCodeAt(0) + 1)
  const parameters = { prefix, text: text.toLowerCase(), separator: end, behind, foldersOnly, ...place }
  // Large values can push a request over the cost limit. If that happens, retry with fewer keys.
  for (let reads = READS_MAX; ; reads = Math.ceil(reads / 20)) {
    try {
      return await readValue<SearchResult>(FIND, { ...parameters, reads, items: ITEMS_MAX }, signal)
    } catch (error) {
      if (!isProblem(error, 'limit_exceeded') || reads === 1) throw error
    }
  }
}

const ALL: readonly string[] = ['']

const learned = signal<{ readonly token: string; readonly prefixes: readonly string[] } | null>(null)

/**
 * The key prefixes that the current access token may read. We learn them from the first permission error. Until then,
 * we assume that every key is readable.
 */
export const readable = computed(() => (learned.value?.token === token.value ? learned.value.prefixes : ALL))

/**
 * Updates the `readable` signal if `error` lists the prefixes that the access token may read. Returns true if the
 * signal changed.
 */
export function learnReadablePrefixes(error: unknown): boolean {
  if (readable.value !== ALL || !(error instanceof Problem) || !error.readable?.length) return false
  const all = error.readable
  const prefixes = all.filter((prefix) => !all.some((other) => other !== prefix && prefix.startsWith(other)))
  learned.value = { token: token.value, prefixes }
  return true
}
