import { beforeAll, describe, expect, test } from 'vitest'
import { LanguageError, limits, type ParseJob, type Program, ProgramCache, parseShape } from '../../lang/index.ts'
import { scan } from '../../lang/parse/scan.ts'
import { leastCpuMs } from '../../lang/testing/cpu-time.ts'
import { Memory } from '../../lang/testing/memory.ts'
import { fillToByteLimit, largestPrograms, nests } from './extremes.ts'

/**
 * Compiling a program must not block the main thread for longer than it takes to parse a list of this many tokens
 * (about 30 ms, depending on the machine).
 */
const REFERENCE_TOKENS = 1_000

/** The maximum length of an error message. A message longer than one screen is not useful. */
const MESSAGE_UNITS_MAX = 600

/**
 * Worst cases for synchronous parsing. Each program repeats a construct that is expensive to parse, and is just short
 * enough to be parsed on the main thread.
 */
const parsedSynchronously: readonly (readonly [string, string])[] = [
  ['statements', 'a=1;'.repeat(24)],
  ['a truncated sum', `a=${'1+'.repeat(48)}`],
  ['a list that is not closed', `a=[${'1,'.repeat(48)}`],
  ['truncated negations', `a=${'!'.repeat(60)}`],
  ['lists in lists', `a=${'['.repeat(47)}${']'.repeat(47)};`],
  ['brackets that are not closed', `a=${'('.repeat(60)}1`],
  ['maps that are not closed', `a=${'{a:'.repeat(32)}1`],
  ['computed keys that are not closed', `a=${'{('.repeat(32)}1`],
  ['truncated scans', `a=${'scan "a" after '.repeat(32)}`],
  ['conditions that are not closed', 'if a==1 {'.repeat(16)],
  ['comprehensions that are not closed', `a=${'[a for a in '.repeat(19)}`],
  ['truncated templates', `a=${'$"{'.repeat(47)}+${'}"'.repeat(47)}`],
  ['calls as keys that are not closed', `put ${'f(get '.repeat(31)}`],
  ['calls that are not closed', `a=${'f('.repeat(47)}`],
]

const texts: readonly (readonly [string, string])[] = [
  ...largestPrograms,
  ...nests.map(([name, { nest, levels }]) => [`nested ${name}`, nest(Math.floor(limits.nestingMax / levels))] as const),
  ...parsedSynchronously.map(([name, text]) => [`${name}, parsed synchronously`, text] as const),
  ['a large string in a small program', fillToByteLimit('put "a" "', 'é', '"; put "b" 1;')],
]

/**
 * Returns the result of `call`. If `call` throws a LanguageError, asserts that the message is short and returns
 * undefined.
 */
function tolerateLanguageError<T>(call: () => T): T | undefined {
  try {
    return call()
  } catch (error) {
    if (!(error instanceof LanguageError)) throw error
    expect(error.message.length).toBeLessThanOrEqual(MESSAGE_UNITS_MAX)
    return undefined
  }
}

function isJob(prepared: Program | ParseJob): prepared is ParseJob {
  return 'type' in prepared
}

describe('no program text blocks the main thread for long', () => {
  let boundMs = 0

  beforeAll(() => {
    const { shape } = scan(`x = [${'1,'.repeat(REFERENCE_TOKENS / 2)}];`)
    boundMs = leastCpuMs(() => parseShape({ type: 'parse', shape }))
  })

  /**
   * Runs `call` with an empty program cache, and returns the result. Fails the test if the call exceeds the CPU time
   * limit.
   */
  function expectFast<T>(call: (cache: ProgramCache) => T): T | undefined {
    const act = () => tolerateLanguageError(() => call(new ProgramCache(8_000_000)))
    const result = act()
    expect(leastCpuMs(act, boundMs)).toBeLessThan(boundMs)
    return result
  }

  test.each(texts)('%s', (_, text) => {
    expect(Buffer.byteLength(text)).toBeLessThanOrEqual(limits.programBytesMax)
    const finish = (job: ParseJob) => {
      const outcome = parseShape(job)
      return expectFast((cache) => cache.finish(text, job, outcome))
    }
    const prepared = expectFast((cache) => cache.prepare(text))
    const program = prepared !== undefined && isJob(prepared) ? finish(prepared) : prepared
    tolerateLanguageError(() => program?.run(new Memory(), new Map()))
  })
})
