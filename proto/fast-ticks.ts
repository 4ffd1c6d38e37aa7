import { executionAsyncResource } from 'node:async_hooks'

const kept: object[] = []

/**
 * Keeps `process.nextTick` fast in this thread. Call it when the thread starts.
 *
 * Each tick is an object with symbols as keys. If none exists during a few full garbage collections, as in any quiet thread, V8 drops
 * their hidden class, and from then on builds each of them in its runtime, which takes four times as long. Node's streams need about
 * eight ticks for an HTTP request. One tick that is kept also keeps the class.
 */
export function keepTicksFast(): void {
  process.nextTick(() => kept.push(executionAsyncResource()))
}
