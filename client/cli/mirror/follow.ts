import type { DeclaredKey } from '../../../lang/ast.ts'
import type { Archives } from './archives.ts'
import type { Copy } from './copy.ts'
import type { History } from './history.ts'
import { PartWriter, type Reporter } from './part-writer.ts'
import type { Source } from './source.ts'

/** Transactions that arrive within this time share a commit. */
const COMMIT_INTERVAL_MS = 100

/**
 * Applies the source's changes to the copy, and yields the revision after each commit. Every commit is a state that the
 * cluster has had. After an error, the caller must roll back.
 *
 * Returns when `module` is outdated. The transaction then stays open for the next version, which may declare more keys.
 */
export async function* follow(
  source: Source,
  module: Source['module'],
  copy: Copy,
  archives: Archives,
  history: History,
  reporter: Reporter,
): AsyncGenerator<bigint> {
  const { keys, unloaded } = copy.layout
  /** Before this revision, the tables may disagree with each other. */
  let consistentFrom = 0n
  // A new declaration needs only its own records. The other tables then catch up with it.
  if (copy.position !== '0')
    for (const declared of unloaded) consistentFrom = await load(source, declared, copy, reporter)
  const stop = new AbortController()
  const parts = source.watch(keys, copy.position, stop.signal)
  const writer = new PartWriter(source, copy, keys, reporter)
  let next = parts.next()
  let dueMs = 0
  let isListing = false
  let awaitsCorrection = false
  try {
    for (;;) {
      const { value: part } = await next
      next = parts.next()
      // The next iteration handles the error.
      next.catch(() => undefined)
      if (part.reset) await history.check()
      await writer.add(part)
      isListing ||= part.reset
      if (!part.last) continue
      history.expect(part.position)
      if (isListing) {
        await source.loadModule()
        consistentFrom = await source.sampleRevision()
        isListing = false
      }
      if (part.revision < consistentFrom || writer.halfDeleted.size > 0 || (await settlesBefore(next, dueMs))) continue
      consistentFrom = await archives.reconcile()
      if (part.revision < consistentFrom) continue
      await writer.flush()
      const rejection = await copy.retryRejected()
      if (rejection !== undefined) {
        if (awaitsCorrection) throw rejection
        consistentFrom = await source.sampleRevision()
      }
      awaitsCorrection = rejection !== undefined
      if (awaitsCorrection) continue
      // A record that does not fit may come from a version that the next poll would find too late.
      if (writer.hasProblems && !source.readsFile) await source.loadModule()
      writer.hasProblems = false
      await copy.advance(part, source.currentAtMs(part.revision))
      if (source.module !== module) return
      await history.advance(part.position, copy.layout)
      await copy.commit()
      dueMs = performance.now() + COMMIT_INTERVAL_MS
      yield part.revision
    }
  } finally {
    stop.abort()
  }
}

/** Copies the records of one declaration, and returns the revision of that state. */
async function load(source: Source, declared: DeclaredKey, copy: Copy, reporter: Reporter): Promise<bigint> {
  const writer = new PartWriter(source, copy, [declared], reporter)
  // The listing of a lagging node can be older than the copy's position, so the main watch would skip some changes.
  let needed = 0n
  let reached = 0n
  for await (const part of source.watch([declared], '0')) {
    if (part.reset || needed === 0n) needed = await source.sampleRevision()
    await writer.add(part)
    reached = part.revision
    if (part.last && reached >= needed) break
  }
  await writer.flush()
  return reached
}

function settlesBefore(promise: Promise<unknown>, untilMs: number): Promise<boolean> | false {
  const leftMs = untilMs - performance.now()
  if (leftMs <= 0) return false
  return new Promise((resolve) => {
    const timer = setTimeout(resolve, leftMs, false)
    const settled = () => {
      clearTimeout(timer)
      resolve(true)
    }
    promise.then(settled, settled)
  })
}
