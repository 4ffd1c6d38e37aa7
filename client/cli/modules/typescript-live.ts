/**
 * The generated function for a module's live queries. `body` returns its methods. The library's types are spelled out,
 * so that the file still compiles with a library that lacks them.
 */
export function liveCode(module: string, body: string, int: 'number' | 'bigint' | undefined): string {
  const convert = int === 'bigint' ? '$bigints(shape' : '$safe(program'
  const result = int ? `await ${convert}, globalThis.Promise.resolve(result))` : 'result'
  return `type $LiveOptions = {
  readonly signal?: decree.CallOptions['signal']
  readonly onStatus?: ((status: 'current' | 'stale', reason?: decree.DecreeError) => void) | undefined
}

type $LiveResults = globalThis.AsyncIterable<{ readonly status: string; readonly value: unknown }>

/** Each method yields a read-only program's value whenever it changes, and throws if the program aborts. */
export function ${module}Live(
  db: { liveCall(program: string | decree.ModuleProgram, args?: object, options?: $LiveOptions): $LiveResults },
  { stored }: decree.ModuleOptions = {},
) {
${body}
}

function $live<T>(program: string, results: $LiveResults${int === 'bigint' ? ', shape: $Shape' : ''}): globalThis.AsyncIterable<T> {
  return {
    [globalThis.Symbol.asyncIterator]() {
      const source = results[globalThis.Symbol.asyncIterator]()
      const stop = async () => {
        await source.return?.()
        return { done: true as const, value: undefined }
      }
      const next = async () => {
        const step = await source.next()
        if (step.done) return stop()
        const result = { ...step.value, complete: step.value.status === 'committed' } as decree.CallResult<T>
        try {
          return { done: false as const, value: $value(program, ${result}) }
        } catch (error) {
          await stop()
          throw error
        }
      }
      return { next, return: stop }
    },
  }
}`
}
