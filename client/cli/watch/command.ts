import { createConnector } from '../connect-with-progress.ts'
import type { Define, SharedOptions, Streams } from '../shared-options.ts'
import { checkArgument } from '../text-input.ts'
import { UsageError } from '../usage.ts'

export function addWatchCommand(define: Define, streams: Streams): void {
  const description = 'prints the changes to the keys that start with PREFIX, or to all keys, until Ctrl-C'
  define<SharedOptions & { readonly after?: number }>('watch [prefix]', description, async (given, [prefix = '']) => {
    const watch = { prefix: checkArgument(prefix, 'the prefix'), after: given.after, json: given.json ?? false }
    // Loaded lazily, so that other commands start faster.
    const { watchChanges } = await import('./watch.ts')
    const interrupt = new AbortController()
    const stop = () => interrupt.abort()
    const connect = createConnector(given, streams)
    const connectAndListen = async () => {
      const connection = await connect(false)
      process.once('SIGINT', stop)
      return connection
    }
    const status = await watchChanges(watch, connectAndListen, streams, interrupt.signal)
    process.off('SIGINT', stop)
    return status
  }).option(
    '--after <revision>',
    'start with the changes after this revision; 0 starts with all entries',
    parseRevision,
  )
}

function parseRevision(text: string): number {
  const revision = Number(text)
  if (/^\d+$/.test(text) && Number.isSafeInteger(revision)) return revision
  throw new UsageError(`--after takes a revision, which is a whole number, not ${JSON.stringify(text)}.`)
}
