import { format } from 'node:util'
import type { Logger } from 'pino'
import { reasonOf } from '../../proto/util/reason.ts'
import { parseSettings, type Settings, UsageError } from '../settings/index.ts'
import { keepHeapHeadroom } from './heap-headroom.ts'
import { openLog } from './log.ts'
import { type ServerEnd, ServerRun } from './server-run.ts'
import { isJournal, notifyReady, withPriority } from './service-manager.ts'
import type { StopSignals } from './stop-signals.ts'

/** pino's numeric level for errors. */
const ERROR_LEVEL = 50

/**
 * The `server` command, which runs one node until a signal arrives. The exit status is 0 after a normal stop, 1 after a
 * failure, and 2 after a usage error or the node's removal from the cluster.
 */
export async function serve(signals: StopSignals): Promise<void> {
  keepHeapHeadroom()
  try {
    const settings = parseSettings(process.argv.slice(2), process.env)
    const log = await openLog(settings)
    // Some libraries print errors in addition to throwing them. Redirect that duplicate output to the debug log.
    console.error = (...args: readonly unknown[]) => log.debug({}, format(...args).replaceAll('\n', ' '))
    // Ignore SIGXFSZ, so that a write beyond the file size limit fails with a reportable error instead of killing the
    // process.
    process.on('SIGXFSZ', () => undefined)
    const run = await ServerRun.prepare(settings, log, exit)
    stopOnSignal(settings, signals, log, () => run.stop())
    await run.start().catch((error: unknown) => {
      log.fatal(reasonOf(error))
      process.exit(1)
    })
    await notifyReady(run.waitUntilServing(), log)
  } catch (error) {
    if (!(error instanceof UsageError)) throw error
    exitWithUsage(error)
  }
}

function exitWithUsage({ status, message }: UsageError): never {
  if (status === 0) process.stdout.write(`${message}\n`)
  else process.stderr.write(`${isJournal(process.stderr.fd) ? withPriority(ERROR_LEVEL, message) : message}\n`)
  process.exit(status)
}

function exit(end: ServerEnd): never {
  if (end.type === 'usage') exitWithUsage(end.error)
  process.exit(end.type === 'removed' ? 2 : 1)
}

/**
 * Shuts down gracefully on SIGTERM, on SIGINT and, with `--exit-with-stdin`, when standard input closes. On a second
 * signal, the process exits immediately.
 */
function stopOnSignal({ exitsWithStdin }: Settings, signals: StopSignals, log: Logger, end: () => Promise<void>): void {
  let isStopping = false
  const stop = (why: string) => {
    if (isStopping) process.exit(1)
    isStopping = true
    log.info({}, `stopping: ${why}`)
    end().then(
      () => process.exit(0),
      (error: unknown) => {
        log.fatal({ err: error }, 'stopping failed')
        process.exit(1)
      },
    )
  }
  signals.listen(stop)
  if (!exitsWithStdin) return
  process.stdin.on('end', () => stop('standard input was closed'))
  process.stdin.resume()
}
