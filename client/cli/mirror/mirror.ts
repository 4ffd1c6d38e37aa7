import { setTimeout as pause } from 'node:timers/promises'
import { quoted } from '../../../lang/tools/visible.ts'
import { sqlStateOf } from '../../../node/postgres/failures.ts'
import { DecreeError } from '../../errors.ts'
import { snakeCase } from '../transfer/snake-case.ts'
import { UsageError } from '../usage.ts'
import { Copy } from './copy.ts'
import { follow, type Reporter } from './follow.ts'
import { Source, type SourceOptions } from './source.ts'
import { Target } from './target.ts'

const RETRY_MS = 1_000
/** The delay grows while PostgreSQL rejects statements, because each attempt can leave a reload's dead rows behind. */
const RETRY_MS_MAX = 300_000
const SAMPLE_INTERVAL_MS = 250
const MODULE_INTERVAL_MS = 5_000
/** The log names at most this many records with problems per minute. */
const PROBLEMS_MAX = 10

export interface MirrorOptions extends Omit<Reporter, 'problem'> {
  readonly source: SourceOptions
  readonly url: string
  readonly schema: string | undefined
  readonly once: boolean
}

interface MirrorResult {
  readonly schema: string
  readonly revision: number
  readonly problems: number
}

/**
 * Keeps the copy current. With `once`, it returns when the copy is current, and throws on any failure. Otherwise it
 * throws only for a mistake in its settings, that is, if access is denied or the first attempt fails permanently.
 */
export async function mirror(options: MirrorOptions): Promise<MirrorResult> {
  const reporter = { ...options, problem: problemLog(options.log) }
  const failures = failureLog(options.log)
  let [isStarting, retryMs] = [true, RETRY_MS]
  for (;;) {
    try {
      return await connectAndFollow(options, reporter, () => {
        isStarting = false
        retryMs = RETRY_MS
        failures.succeeded()
      })
    } catch (error) {
      const { code, cause } = DecreeError.from(error)
      const isTemporary = ['unreachable', 'timeout', 'overloaded'].includes(code)
      if (options.once || code === 'not_allowed' || (isStarting && !isTemporary)) throw error
      isStarting = false
      retryMs = isTemporary || sqlStateOf(cause) === null ? RETRY_MS : Math.min(2 * retryMs, RETRY_MS_MAX)
      failures.failed(error)
    }
    await pause(retryMs)
  }
}

async function connectAndFollow(
  options: MirrorOptions,
  reporter: Reporter,
  committed: () => void,
): Promise<MirrorResult> {
  const { url, once, log } = options
  const source = await Source.connect(options.source)
  const stop = new AbortController()
  let target: Target | undefined
  /** The watch outlasts an outage silently, so these calls report it. */
  const repeat = async (intervalMs: number, subject: string, act: () => Promise<unknown>): Promise<never> => {
    for (const failures = failureLog((line) => log(`${subject}: ${line}`)); ; ) {
      await pause(intervalMs, undefined, stop)
      await act().then(failures.succeeded, (error) => {
        if (once || stop.signal.aborted) throw error
        failures.failed(error)
      })
    }
  }
  const followVersions = async (target: Target): Promise<MirrorResult> => {
    for (;;) {
      const [{ module }, { schema }, beganMs] = [source, target, performance.now()]
      await source.sampleRevision()
      const copy = await Copy.open(target, module.keys, log)
      let isCurrent = false
      for await (const revision of follow(source, module, copy, reporter)) {
        committed()
        if (isCurrent || !copy.hasCurrentViews || (source.currentAtMs(revision) ?? 0) < beganMs) continue
        if (once) return { schema, revision: Number(revision), problems: await copy.countProblems() }
        log(`${schema} is current at revision ${revision}, and follows further changes`)
        isCurrent = true
      }
    }
  }
  try {
    await source.loadModule()
    const { name } = source.module
    const inUrl = URL.canParse(url) ? new URL(url).searchParams.get('schema') : null
    target = await Target.open(url, options.schema ?? inUrl ?? snakeCase(name), name)
    return await Promise.race([
      followVersions(target),
      repeat(SAMPLE_INTERVAL_MS, 'contacting the cluster', () => source.sampleRevision()),
      repeat(MODULE_INTERVAL_MS, `looking for a new version of ${options.source.module}`, () => source.loadModule()),
    ])
  } finally {
    stop.abort()
    await Promise.all([source.close(), target?.close()])
  }
}

/** Logs a failure once, however often it repeats, and then its end. */
function failureLog(log: (line: string) => void) {
  let last: string | undefined
  return {
    failed(error: unknown): void {
      const { message } = error instanceof UsageError ? error : DecreeError.from(error)
      const kind = message.replace(/\d+/g, '')
      if (kind !== last) log(`${message.replace(/\.$|\n.*/s, '')}; retrying`)
      last = kind
    },
    succeeded(): void {
      if (last !== undefined) log('a retry has succeeded')
      last = undefined
    },
  }
}

function problemLog(log: (line: string) => void): Reporter['problem'] {
  let [count, untilMs] = [0, 0]
  return (key, problem) => {
    if (performance.now() >= untilMs) [count, untilMs] = [0, performance.now() + 60_000]
    count += 1
    if (count <= PROBLEMS_MAX) log(`warning: ${quoted(key)}: ${problem}`)
    if (count === PROBLEMS_MAX + 1) log('warning: more records have problems; see the view _problems')
  }
}
