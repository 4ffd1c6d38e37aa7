import { setTimeout as pause } from 'node:timers/promises'
import { connect } from '../../client/index.ts'
import { clockMs } from './clock.ts'

/** A message to the parent process. */
export interface LockNews {
  readonly token: number
  /** `lost` means that the holder knows it may have lost the lock, and has stopped writing. */
  readonly what: 'begin' | 'write' | 'lost'
  /** When the process believed that it held the lock or, for `lost`, when it noticed the loss. */
  readonly atMs: number
}

// A process that repeatedly acquires a lock, and writes for as long as it believes that it holds it. Arguments: the
// lock name, `ttlMs`, and the server addresses.

const WRITE_MS = 5
const [name = '', ttlMs = '', ...servers] = process.argv.slice(2)

// Exit when the parent does.
process.on('disconnect', () => process.exit(0))

const db = await connect({ servers, timeoutMs: 30_000 })
for (;;) {
  await using lock = await db.lock(name, { ttlMs: Number(ttlMs) })
  const tell = (what: LockNews['what'], atMs: number): void => {
    process.send?.({ token: Number(lock.token), what, atMs } satisfies LockNews)
  }
  tell('begin', clockMs())
  for (;;) {
    // Read the clock before checking the lock, so that the lock was held at this time even if the process is paused in
    // between.
    const atMs = clockMs()
    if (lock.signal.aborted) break
    tell('write', atMs)
    await pause(WRITE_MS)
  }
  tell('lost', clockMs())
}
