const UNITS = ['bytes', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB'] as const

/** Formats a byte count in human-readable form, such as `512 bytes`, `9.3 GiB` or `28 MiB`. */
export function sizeText(bytes: number): string {
  let [size, unit] = [bytes, 0]
  while (size >= 1024 && unit < UNITS.length - 1) {
    size /= 1024
    unit += 1
  }
  return `${Number(size.toFixed(size < 10 && unit > 0 ? 1 : 0))} ${UNITS[unit]}`
}
