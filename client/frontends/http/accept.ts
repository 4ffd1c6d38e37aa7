const RAW_TYPE = /^\s*(?:text\/plain|application\/octet-stream)\s*(?:;|$)/i
const WEIGHT = /;\s*q=([\d.]+)/i

/**
 * Whether the preferred media type in an `Accept` header is plain text or bytes. The type with the highest `q` value
 * wins, and ties go to the first type listed. `q=0` excludes a type. Browsers prefer HTML, so they receive the default
 * format, JSON.
 */
export function prefersRaw(accept: string): boolean {
  let [preferred, highest] = ['', 0]
  for (const range of accept.split(',')) {
    const weight = Number(WEIGHT.exec(range)?.[1] ?? 1)
    if (weight > highest) [preferred, highest] = [range, weight]
  }
  return RAW_TYPE.test(preferred)
}
