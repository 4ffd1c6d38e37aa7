import { setTimeout as pause } from 'node:timers/promises'
import { connect } from '../../client/index.ts'
import { clockMs } from './clock.ts'

/** A message to the parent process. */
export interface LockEvent {
  readonly token: number
  /** `lost` means that the holder knows it may have lost the lock, and has stopped writing. */
  readonly what: 'begin' | 'write' | 'lost'
  /**
   * For a `begin` or `write` event, a time when the process believed it held the lock. For a `lost` event, the time
   * when the process noticed the loss.
   */
  readonly atMs: number
}

// A process that repeatedly acquires a lock, and keeps writing until it suspects that the lock is lost. Its arguments
// are the lock name, the TTL in ms and the server addresses.

const WRITE_INTERVAL_MS = 5
const [name = '', ttlMs = '', ...servers] = process.argv.slice(2)

// Exit when the parent does.
process.on('disconnect', () => process.exit(0))

const db = await connect({ servers, timeoutMs: 30_000 })
for (;;) {
  await using lock = await db.lock(name, { ttlMs: Number(ttlMs) })
  const report = (what: LockEvent['what'], atMs: number): void => {
    process.send?.({ token: Number(lock.token), what, atMs } satisfies LockEvent)
  }
  report('begin', clockMs())
  for (;;) {
    // Read the clock first, and then check the lock. If the check passes, the lock was also held at `atMs`, even if the
    // process was paused between the two steps.
    const atMs = clockMs()
    if (lock.signal.aborted) break
    report('write', atMs)
    await pause(WRITE_INTERVAL_MS)
  }
  report('lost', clockMs())
}
