import { type Position, parsePosition } from '../../watch/position.ts'
import { createConnector } from '../connect-with-progress.ts'
import type { Define, SharedOptions, Streams } from '../shared-options.ts'
import { checkArgument } from '../text-input.ts'
import { UsageError } from '../usage.ts'

type Options = SharedOptions & { readonly after?: Position; readonly parts?: boolean }

export function addWatchCommand(define: Define, streams: Streams): void {
  const description = 'prints the changes to the keys that start with PREFIX, or to all keys, until Ctrl-C'
  define<Options>('watch [prefix]', description, async (given, [prefix = '']) => {
    const { after, parts, json = false } = given
    const watch = { prefix: checkArgument(prefix, 'the prefix'), after, parts, json }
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
  })
    .option(
      '--after <position>',
      'start with the changes after this position or revision; 0 starts with all entries',
      parseAfter,
    )
    .option('--parts', 'print a large batch in parts, instead of collecting it in memory')
}

function parseAfter(text: string): Position {
  const position = parsePosition(text)
  if (position !== undefined) return position
  throw new UsageError(`--after takes a revision, or a position that --json has printed, not ${JSON.stringify(text)}.`)
}
