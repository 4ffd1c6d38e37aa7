import { disableFastApiCalls } from '../../proto/util/platform.ts'
import type { Log } from '../runtime/node.ts'
import { readOptions, type SettingOptions } from '../settings/options.ts'
import type { Extensions } from './extensions.ts'
import { openLog, type ServerLog } from './log.ts'
import { type ServerEnd, ServerRun } from './server-run.ts'

export type { Network } from '../peer/index.ts'
export { PostgresRejection } from '../postgres/failures.ts'
// Entry point for servers embedded in an application. This is the only module in `node/` that `client/server.ts`
// and `decree-client dev` import.
export type { Log } from '../runtime/node.ts'
export type { OnCall } from '../runtime/observed-call.ts'
export { UsageError } from '../settings/index.ts'
export { type SettingOptions, withOptionNames } from '../settings/options.ts'
export type { Storage } from '../store/index.ts'
export type { ServerEnd } from './server-run.ts'

export interface EmbeddedOptions extends Extensions {
  /** Receives log messages. The default is the logger that the `server` command uses. */
  readonly log?: Log
}

/** A server that runs in this process. */
export type EmbeddedServer = Awaited<ReturnType<typeof startEmbedded>>

/**
 * Starts a server in this process. Rejects with a UsageError if a setting is invalid, and with an Error if the server
 * cannot start. All resources are released on failure.
 */
export async function startEmbedded(settings: SettingOptions, options: EmbeddedOptions) {
  disableFastApiCalls()
  const { log: given, ...extensions } = options
  const read = readOptions(settings)
  const all = { ...read, ...extensions, ...(extensions.storage === undefined ? {} : { dataDirectory: null }) }
  const log = given === undefined ? await openLog(read) : serverLog(given)
  let fail: (end: ServerEnd) => void = () => undefined
  const failed = new Promise<ServerEnd>((resolve) => {
    fail = resolve
  })
  const run = await ServerRun.prepare(all, log, fail)
  const logReleaseError = (err: unknown) => log.error({ err }, 'some resources could not be released')
  let failure: ServerEnd | null = null
  let hasEnded: () => void = () => undefined
  /**
   * Resolves once the server has stopped and released all resources. The value is null after a normal shutdown.
   * Otherwise it explains why the server had to stop.
   */
  const ended = new Promise<ServerEnd | null>((resolve) => {
    hasEnded = () => resolve(failure)
  })
  let stopping: Promise<void> | null = null
  /** Stops the server. Idempotent. Rejects if a resource could not be released. */
  const stop = (): Promise<void> => {
    stopping ??= run.end().finally(hasEnded)
    return stopping
  }
  try {
    const { id, httpReady } = await run.start()
    const end = await Promise.race([failed, httpReady])
    if (end !== undefined) throw end.type === 'usage' ? end.error : new Error(end.why)
    failed.then((end) => {
      failure = end
      stop().catch(logReleaseError)
    })
    return { id, address: read.address, ended, stop }
  } catch (error) {
    await run.end().catch(logReleaseError)
    throw error
  }
}

function serverLog(log: Log): ServerLog {
  return {
    debug: (fields, message) => log.debug(fields, message),
    info: (fields, message) => log.info(fields, message),
    warn: (fields, message) => log.warn(fields, message),
    error: (fields, message) => log.error(fields, message),
    fatal: (fields, message) => log.error(fields, message),
  }
}
