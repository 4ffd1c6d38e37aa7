import { setImmediate } from 'node:timers/promises'

/** Requests each page before it yields the previous one, so that the server and the consumer work at the same time. */
export async function* readAhead<Page>(pages: AsyncIterator<Page, void>): AsyncGenerator<Page, void, undefined> {
  for (let current = await pages.next(); !current.done; ) {
    const next = pages.next()
    // The error is thrown below, unless the consumer has stopped.
    next.catch(() => undefined)
    // A request leaves the process only in a later turn of the event loop.
    await setImmediate()
    yield current.value
    current = await next
  }
}
