import { hasUsedTimeZones } from '../../../lang/index.ts'
import { areZoneRulesOutdated } from '../../../proto/util/zone-rules.ts'

/** Reports the version of this process's time zone rules, and warns if programs depend on doubtful rules. */
export class ZoneRules {
  readonly version: string
  readonly #warned = new Set<string>()
  readonly #warn: (warning: string) => void

  constructor(version: string | undefined, warn: (warning: string) => void) {
    this.version = version ?? ''
    this.#warn = warn
  }

  /** The fields for the node's status. */
  get status() {
    return { zoneRules: this.version, usesCalendars: hasUsedTimeZones() }
  }

  /** Logs each problem once. `nowMs` is in ms since 1970. A peer's version is empty if it is unknown. */
  check(nowMs: number, peers: readonly (readonly [address: string, version: string])[] = []): void {
    if (!this.status.usesCalendars) return
    if (areZoneRulesOutdated(this.version, nowMs))
      this.#warnOnce(`the time zone rules ${this.version} are more than a year old`)
    for (const [address, version] of peers)
      if (version !== '' && version !== this.version)
        this.#warnOnce(`the time zone rules differ: ${this.version} here, and ${version} on ${address}`)
  }

  #warnOnce(warning: string): void {
    if (!this.#warned.has(warning)) this.#warn(warning)
    this.#warned.add(warning)
  }
}
