import { calledName } from '../../lang/module/names.ts'
import { checkOptions, invalid } from '../arguments.ts'
import { withProgramName } from '../program/named.ts'
import { encodeProgram, explainUnused, type Parameters } from '../program/program.ts'
import { withJson } from '../program/result.ts'
import { decodeValue, type Value } from '../value.ts'
import { failing, iteratorOf } from './iterate.ts'
import type { LiveFeed, LiveOptions } from './live-query.ts'

/** A result of a live query: the value of the program's `return` or `abort`. */
export type LiveResult<Returned = Value> =
  | { readonly status: 'committed'; readonly value: Returned }
  | { readonly status: 'aborted'; readonly value: Value }

/**
 * Returns an iterable that subscribes once for each iteration. The iteration throws all errors, including those of
 * `describe`, which returns the program's text and parameters.
 */
export function iterateLive(
  feed: LiveFeed,
  describe: () => { readonly text: string; readonly parameters: Parameters | undefined },
  options: LiveOptions = {},
): AsyncIterable<LiveResult> {
  try {
    checkOptions(options, { signal: true, onStatus: true })
    if (options.onStatus !== undefined && typeof options.onStatus !== 'function')
      throw invalid('onStatus must be a function')
    const { text, parameters } = describe()
    const program = encodeProgram(text, parameters)
    // The default, but stating it makes the node count mistyped arguments as failures.
    if (calledName(text) !== undefined) program.warnsOfLimits = true
    return { [Symbol.asyncIterator]: () => subscribe(feed, program, options) }
  } catch (error) {
    return { [Symbol.asyncIterator]: () => failing(error) }
  }
}

function subscribe(
  feed: LiveFeed,
  program: ReturnType<typeof encodeProgram>,
  options: LiveOptions,
): AsyncIterator<LiveResult> {
  const explain = (error: unknown): never => {
    throw withProgramName(explainUnused(error, program.text), program.text)
  }
  try {
    const query = feed.begin(program, options)
    const source = { next: () => query.next().catch(explain), end: () => query.stop() }
    return iteratorOf(source, ({ status, value }) => withJson({ status, value: decodeValue(value) }))
  } catch (error) {
    return failing(error)
  }
}
