const RAW_TYPE = /^\s*(?:text\/plain|application\/octet-stream)\s*(?:;|$)/i
const WEIGHT = /;\s*q=([\d.]+)/i

/**
 * Whether an `Accept` header's first choice is plain text or bytes. The highest nonzero `q` value wins, and ties go to
 * the first type listed. A browser's first choice is HTML, so this returns false and the browser gets JSON.
 */
export function prefersRaw(accept: string): boolean {
  let preferred = ''
  let highest = 0
  for (const range of accept.split(',')) {
    const weight = Number(WEIGHT.exec(range)?.[1] ?? 1)
    if (weight > highest) {
      preferred = range
      highest = weight
    }
  }
  return RAW_TYPE.test(preferred)
}
