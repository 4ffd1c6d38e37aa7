const RAW_TYPE = /^\s*(?:text\/plain|application\/octet-stream)\s*(?:;|$)/i
const WEIGHT = /;\s*q=([\d.]+)/i

/**
 * Whether an `Accept` header prefers text or bytes to everything else. The type with the highest weight decides, and among equal
 * weights the first one does. A weight of 0 excludes a type. Browsers prefer HTML, and therefore receive JSON.
 */
export function prefersRaw(accept: string): boolean {
  let [preferred, highest] = ['', 0]
  for (const range of accept.split(',')) {
    const weight = Number(WEIGHT.exec(range)?.[1] ?? 1)
    if (weight > highest) [preferred, highest] = [range, weight]
  }
  return RAW_TYPE.test(preferred)
}
