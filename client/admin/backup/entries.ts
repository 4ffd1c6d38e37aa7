import { lifecycleOf } from '../../../lang/keys.ts'
import { compareKeys } from '../../../lang/value-operations.ts'
import type { PatchEntry } from '../../../proto/gen/decree/v1/record.ts'
import type { BackupFile } from './reader.ts'

/**
 * Yields the backup entries under `prefix`, excluding the cluster's internal records. Stops reading after the last
 * match.
 */
export async function* entriesOf(
  backup: Pick<BackupFile, 'read'>,
  prefix: string,
): AsyncGenerator<readonly PatchEntry[], void, undefined> {
  for await (const entries of backup.read()) {
    const found = entries.filter(({ key }) => key.startsWith(prefix) && !key.startsWith('\0'))
    if (found.length > 0) yield found
    const last = entries.at(-1)?.key ?? ''
    if (compareKeys(last, prefix) > 0 && !last.startsWith(prefix)) return
  }
}

/** Flattens chunks into individual entries. */
export async function* flattenChunks<Chunk, Entry>(
  chunks: AsyncIterable<Chunk>,
  entriesIn: (chunk: Chunk) => readonly Entry[],
): AsyncGenerator<Entry, undefined> {
  for await (const chunk of chunks) yield* entriesIn(chunk)
}

/** Merge-joins two sequences that are sorted by key. */
export async function* mergeJoin<A extends { readonly key: string }, B extends { readonly key: string }>(
  first: AsyncGenerator<A, undefined>,
  second: AsyncGenerator<B, undefined>,
): AsyncGenerator<readonly [A | undefined, B | undefined]> {
  try {
    let a = (await first.next()).value
    let b = (await second.next()).value
    while (a !== undefined || b !== undefined) {
      const order = a === undefined ? 1 : b === undefined ? -1 : compareKeys(a.key, b.key)
      yield [order > 0 ? undefined : a, order < 0 ? undefined : b]
      if (order <= 0) a = (await first.next()).value
      if (order >= 0) b = (await second.next()).value
    }
  } finally {
    await Promise.all([first.return(undefined), second.return(undefined)])
  }
}

/**
 * Like `entriesOf`, but skips keys that were being deleted when the backup was taken.
 *
 * Deleting an owner (such as a lease) and all its keys can take several transactions. If the backup was taken partway
 * through, we skip both the owner and its remaining keys.
 */
export async function* liveEntriesOf(
  backup: Pick<BackupFile, 'read'>,
  prefix: string,
): AsyncGenerator<readonly PatchEntry[], void, undefined> {
  let marked: Set<string> | undefined
  for await (const page of entriesOf(backup, prefix)) {
    if (marked === undefined && page.some(({ owner }) => owner !== '')) {
      // Collect the keys that are marked for deletion. Scan the whole backup, because an entry's owner can be outside
      // the prefix.
      marked = new Set()
      for await (const found of backup.read()) {
        for (const entry of found) if (lifecycleOf(entry) === 'beingDeleted') marked.add(entry.key)
      }
    }
    yield page.filter((entry) => lifecycleOf(entry) !== 'beingDeleted' && marked?.has(entry.owner) !== true)
  }
}
