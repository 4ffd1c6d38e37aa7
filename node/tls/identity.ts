import type { SecureContext, SecureContextOptions } from 'node:tls'
import {
  contextOf,
  expiresSoon,
  formatUtcDate,
  isSameIdentity,
  readIdentity,
  SERVER_OPTION_NAMES,
  serverContextOptions,
  TlsError,
  type TlsFiles,
  type TlsIdentity,
} from '../../proto/transport/tls/credentials.ts'
import { isTrusted, type Trust } from '../../proto/transport/tls/trust.ts'

/** Interval between reloads of the TLS files, in ms. */
const RELOAD_INTERVAL_MS = 2_000
const DAY_MS = 86_400_000

/** Writes messages to the node's log. */
export interface IdentityLog {
  info(fields: object, message: string): void
  warn(fields: object, message: string): void
}

/** The node's certificate and its trusted certificate authorities. They are reloaded when their files change. */
export class NodeIdentity {
  readonly #files: TlsFiles
  readonly #log: IdentityLog
  #identity: TlsIdentity
  #context: SecureContext
  #serverOptions: SecureContextOptions
  /** The last error from reloading the TLS files. Used to avoid logging the same error repeatedly. */
  #lastError = ''
  /** Called after a reload finds that the TLS files have changed. */
  onChanged: () => void = () => {}
  #lastWarningMs = Number.NEGATIVE_INFINITY
  readonly #timer: NodeJS.Timeout

  /** Loads the TLS files. Throws a `TlsError` if a file is missing or invalid. */
  constructor(files: TlsFiles, log: IdentityLog) {
    this.#files = files
    this.#log = log
    this.#identity = readIdentity(files, SERVER_OPTION_NAMES)
    this.#context = contextOf(this.#identity)
    this.#serverOptions = serverContextOptions(this.#identity)
    this.#warnIfExpiring()
    this.#timer = setInterval(() => this.reload(), RELOAD_INTERVAL_MS).unref()
  }

  /** Stops reloading the files. */
  close(): void {
    clearInterval(this.#timer)
  }

  /** The TLS context for outgoing connections. */
  get context(): SecureContext {
    return this.#context
  }

  /** The TLS options for incoming connections. A new object is returned after the TLS files change. */
  get serverOptions(): SecureContextOptions {
    return this.#serverOptions
  }

  /** Whether the peer of an existing connection would still be trusted if it connected now. */
  trusts(trust: Trust): boolean {
    return isTrusted(trust, this.#identity, Date.now())
  }

  /** The certificate's expiry time, in ms since 1970. */
  get expiresMs(): number {
    return this.#identity.expiresMs
  }

  /**
   * Reloads the TLS files. Keeps the previous certificate if the files are unusable, e.g. because the certificate file
   * has been replaced but the key file has not.
   */
  reload(): void {
    this.#warnIfExpiring()
    let identity: TlsIdentity
    try {
      identity = readIdentity(this.#files, SERVER_OPTION_NAMES)
    } catch (error) {
      if (!(error instanceof TlsError)) throw error
      if (error.message !== this.#lastError) {
        this.#log.warn({ why: error.message }, 'continuing to use the previous certificate')
      }
      this.#lastError = error.message
      return
    }
    this.#lastError = ''
    if (isSameIdentity(identity, this.#identity)) return
    this.#identity = identity
    this.#context = contextOf(identity)
    this.#serverOptions = serverContextOptions(identity)
    this.#log.info({ expires: formatUtcDate(identity.expiresMs) }, 'new connections use the changed certificate files')
    this.onChanged()
  }

  #warnIfExpiring(): void {
    const { expiresMs } = this.#identity
    const nowMs = Date.now()
    if (!expiresSoon(expiresMs, nowMs) || nowMs - this.#lastWarningMs < DAY_MS) return
    this.#lastWarningMs = nowMs
    this.#log.warn({ file: this.#files.cert, expires: formatUtcDate(expiresMs) }, 'the certificate must be renewed')
  }
}
