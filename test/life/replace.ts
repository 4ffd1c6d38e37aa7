import { currentProcess, type Process } from './process.ts'

/** Makes a simulated process call `simulated` instead of a function of `target`. Other callers get the real one. */
export function replace<Target extends object>(
  target: Target,
  name: keyof Target & string,
  simulated: (this: Target, process: Process, ...args: never[]) => unknown,
): void {
  const real = target[name] as (...args: unknown[]) => unknown
  function value(this: Target | undefined, ...args: never[]): unknown {
    const process = currentProcess()
    return process === undefined ? real.apply(this ?? target, args) : simulated.call(this ?? target, process, ...args)
  }
  Object.defineProperty(target, name, { value, configurable: true, writable: true })
}
