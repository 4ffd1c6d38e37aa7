export const KiB = 1024
export const MiB = 1024 * KiB

const UNITS = ['bytes', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB'] as const

/** Formats a byte count in human-readable form, such as `512 bytes`, `9.3 GiB` or `28 MiB`. */
export function sizeText(bytes: number): string {
  let size = bytes
  let unit = 0
  while (size >= 1024 && unit < UNITS.length - 1) {
    size /= 1024
    unit += 1
  }
  return `${Number(size.toFixed(size < 10 && unit > 0 ? 1 : 0))} ${UNITS[unit]}`
}

const UNIT_BYTES: Readonly<Record<string, number>> = {
  '': 1,
  KB: 1e3,
  MB: 1e6,
  GB: 1e9,
  TB: 1e12,
  KiB,
  MiB,
  GiB: 2 ** 30,
  TiB: 2 ** 40,
}

/** Parses a size such as `10GiB`, `500MB` or a bare number of bytes. Returns undefined for any other text. */
export function parseSize(text: string): number | undefined {
  const [, number, unit = ''] = /^(\d+(?:\.\d+)?) ?([KMGT]i?B)?$/.exec(text) ?? []
  const bytes = Math.floor(Number(number) * (UNIT_BYTES[unit] ?? Number.NaN))
  return bytes <= Number.MAX_SAFE_INTEGER ? bytes : undefined
}
