import { readFileSync } from 'node:fs'
import { createRequire, isBuiltin } from 'node:module'
import { dirname } from 'node:path'
import { createContext, Script } from 'node:vm'

/**
 * The globals that Jest passes from the main realm into its test sandbox. The sandbox has its own copies of all other
 * globals, notably `Object` and `Error`.
 */
const SHARED = {
  Buffer,
  ArrayBuffer,
  Uint8Array,
  AbortController,
  AbortSignal,
  URL,
  TextDecoder,
  TextEncoder,
}
const TIMERS = { setTimeout, clearTimeout, setInterval, clearInterval, setImmediate, clearImmediate, queueMicrotask }

/**
 * Returns a `require` that loads modules as Jest does by default: as scripts in a separate realm (a `vm` context),
 * without `import` or `import()`. Node's built-in modules still come from the main realm.
 */
export function requireInOtherRealm(): ((file: string) => unknown) & { readonly stopTime: () => void } {
  const ownProcess = Object.create(process, { nextTick: { value: process.nextTick, writable: true } })
  const context = createContext({ ...SHARED, ...TIMERS, console, performance, process: ownProcess })
  const modules = new Map<string, { exports: unknown }>()
  const load = (file: string): unknown => {
    const known = modules.get(file)
    if (known !== undefined) return known.exports
    const module: { exports: unknown } = { exports: {} }
    modules.set(file, module)
    const { resolve } = createRequire(file)
    const require = Object.assign((name: string) => (isBuiltin(name) ? load.native(name) : load(resolve(name))), {
      resolve,
    })
    if (file.endsWith('.node')) module.exports = load.native(file)
    else if (file.endsWith('.json')) module.exports = JSON.parse(readFileSync(file, 'utf8'))
    else {
      const text = `(function (exports, require, module, __filename, __dirname) {${readFileSync(file, 'utf8')}\n})`
      const run = new Script(text, { filename: file }).runInContext(context)
      run.call(module.exports, module.exports, require, module, file, dirname(file))
    }
    return module.exports
  }
  load.native = createRequire(import.meta.url)
  /** Mimics Jest's fake timers: nothing scheduled from now on runs, and the clock is frozen. */
  const stopTime = () => {
    const never = () => ({ ref: () => {}, unref: () => {} })
    const stopped = Object.fromEntries(Object.keys(TIMERS).map((name) => [name, never]))
    Object.assign(context, stopped, { performance: { now: () => 0 } })
    ownProcess.nextTick = never
  }
  return Object.assign(load, { stopTime })
}
