/**
 * Whether a version of the IANA time zone rules, such as `2026e`, is certainly more than a year old. A version reveals
 * only its year. `nowMs` is in milliseconds since 1970.
 */
export function areZoneRulesOutdated(version: string, nowMs: number): boolean {
  return Number.parseInt(version, 10) < new Date(nowMs).getUTCFullYear() - 1
}
