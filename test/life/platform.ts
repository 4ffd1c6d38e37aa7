// Replaces Node's timers, clocks, randomness, asynchronous file calls and compression streams for simulated processes, so
// that a seed determines a run of unmodified product code. Import this file before any other.
import crypto from 'node:crypto'
import { syncBuiltinESMExports } from 'node:module'
import { Transform } from 'node:stream'
import timers from 'node:timers/promises'
import zlib from 'node:zlib'
import { replaceFileCalls } from './files.ts'
import type { Process } from './process.ts'
import { replace } from './replace.ts'

export const realSetImmediate = setImmediate

class Timer {
  isCleared = false

  constructor(process: Process, ms: number, act: () => void, repeats: boolean) {
    const fire = (): void => {
      if (this.isCleared) return
      if (repeats) process.after(ms, fire)
      act()
    }
    process.after(ms, fire)
  }

  ref = () => this
  unref = () => this
}

/** A turn of the event loop takes some time, so that a loop which waits for the clock ends. */
const TURN_MS = 0.002
type Callback = (...args: unknown[]) => void

for (const name of ['setTimeout', 'setInterval'] as const) {
  replace(globalThis, name, (process, act: Callback, ms: number = 1, ...args: unknown[]) => {
    return new Timer(process, ms >= 1 && ms < 2 ** 31 ? ms : 1, () => act(...args), name === 'setInterval')
  })
}
replace(globalThis, 'setImmediate', (process, act: Callback, ...args: unknown[]) => {
  return new Timer(process, TURN_MS, () => act(...args), false)
})
for (const name of ['clearTimeout', 'clearInterval', 'clearImmediate'] as const) {
  const real = globalThis[name] as (timer: unknown) => void
  const clear = (timer: unknown) =>
    timer instanceof Timer ? void Object.assign(timer, { isCleared: true }) : real(timer)
  Object.assign(globalThis, { [name]: clear })
}
replace(timers, 'setTimeout', (process, ms: number, value: unknown, { signal }: { signal?: AbortSignal } = {}) => {
  return new Promise((resolve, reject) => {
    const abort = () => reject(Object.assign(new Error('The operation was aborted'), { name: 'AbortError' }))
    if (signal?.aborted) return abort()
    signal?.addEventListener('abort', abort)
    process.after(Math.max(1, ms), () => {
      signal?.removeEventListener('abort', abort)
      resolve(value)
    })
  })
})

replace(performance, 'now', ({ monotonicMs }) => monotonicMs)
replace(Date, 'now', ({ wallClockMs }) => wallClockMs)
globalThis.Date = new Proxy(Date, {
  construct: (target, args, newTarget) => Reflect.construct(target, args.length > 0 ? args : [Date.now()], newTarget),
})

const randomBytes = ({ environment }: Process, count: number) =>
  Buffer.from(Array.from({ length: count }, () => environment.random.below(256)))
replace(Math, 'random', ({ environment }) => environment.random.fraction())
replace(crypto, 'randomBytes', randomBytes)
replace(crypto, 'randomUUID', (process) => randomBytes(process, 16).toString('hex'))
replace(crypto, 'randomInt', ({ environment }, first: number, second?: number) =>
  second === undefined ? environment.random.below(first) : first + environment.random.below(second - first),
)

/** zlib's streams use the thread pool. These convert their whole input at its end. */
function bufferingStream(convert: (input: Buffer) => Buffer): Transform {
  const chunks: Buffer[] = []
  return new Transform({
    transform: (chunk, _, done) => done(void chunks.push(chunk)),
    flush(done) {
      try {
        done(null, convert(Buffer.concat(chunks)))
      } catch (error) {
        done(error as Error)
      }
    },
  })
}
replace(zlib, 'createGzip', () => bufferingStream((input) => zlib.gzipSync(input, { level: 1 })))
replace(zlib, 'createGunzip', () => bufferingStream(zlib.gunzipSync))

replaceFileCalls()
syncBuiltinESMExports()
