// Decides what is wrong with a caller's token or certificate, and when to log it.

import type { CallerLoad } from '../../../proto/gen/decree/v1/store.ts'
import { isValid } from '../../access/index.ts'

/** A token or certificate is about to expire in the last quarter of its lifetime, but for no longer than this. */
const EXPIRING_MS_MAX = 14 * 86_400_000
/** The time between two log lines about a credential that expires soon, and about one that is being rejected. */
const EXPIRING_LOG_MS = 3_600_000
const REJECTED_LOG_MS = 60_000
const LINES_PER_CHECK = 10

interface Credential {
  readonly createdMs: number
  readonly expiresMs: number | null
  readonly isSuspended?: boolean
}

export function isExpiring({ createdMs, expiresMs }: Credential, wallClockMs: number): boolean {
  return expiresMs !== null && expiresMs - wallClockMs < Math.min(EXPIRING_MS_MAX, (expiresMs - createdMs) / 4)
}

/** See `CallerLoad.problem`. The expiry of an unused credential needs no warning. */
export function problemOf(credential: Credential, isUsed: boolean, wallClockMs: number): string {
  if (credential.isSuspended) return 'suspended'
  if (!isValid(credential, () => wallClockMs)) return 'expired'
  return isUsed && isExpiring(credential, wallClockMs) ? 'expiring' : ''
}

/** Warns about expiring and rejected credentials, at a limited rate. */
export class CredentialLog {
  readonly #logged = new WeakMap<object, { readonly atMs: number; readonly rejected: number }>()
  readonly #warn: (fields: object, message: string) => void

  constructor(warn: (fields: object, message: string) => void) {
    this.#warn = warn
  }

  /** Each load comes with an object that identifies its caller across checks. */
  check(loads: readonly (readonly [object, CallerLoad])[], nowMs: number, wallClockMs: number): void {
    let lines = 0
    for (const [identity, { kind, name, problem, rejected, expiresMs = 0 }] of loads) {
      const last = this.#logged.get(identity) ?? { atMs: Number.NEGATIVE_INFINITY, rejected: 0 }
      const count = rejected - last.rejected
      const isDue =
        problem === 'expiring'
          ? nowMs - last.atMs >= EXPIRING_LOG_MS
          : count > 0 && (last.rejected === 0 || nowMs - last.atMs >= REJECTED_LOG_MS)
      if (!isDue || ++lines > LINES_PER_CHECK) continue
      const caller = { [kind]: name || undefined }
      const minutesLeft = Math.round((expiresMs - wallClockMs) / 60_000)
      if (problem === 'expiring') this.#warn({ ...caller, minutesLeft }, 'the credentials of a client expire soon')
      else this.#warn({ ...caller, problem, count }, 'rejected the credentials of a client')
      this.#logged.set(identity, { atMs: nowMs, rejected })
    }
  }
}
