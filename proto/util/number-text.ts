/** Formats a number with thousands separators. Integers avoid `toLocaleString`, whose first call takes a tenth of a second. */
export function formatCount(count: number): string {
  return Number.isSafeInteger(count) ? String(count).replace(/\B(?=(\d{3})+$)/g, ',') : count.toLocaleString('en-US')
}

/** Formats a duration in ms with two or three significant digits. */
export function msText(ms: number): string {
  return `${ms.toLocaleString('en-US', { maximumSignificantDigits: ms < 10 ? 2 : 3 })} ms`
}
