import type { Choices } from './choices.ts'

/**
 * Formats a string literal with random quotes and escapes. If `style` is null, the literal is plain and on one line.
 */
export function spellString(value: string, style: Choices | null): string {
  const quote = pickQuote(style)
  if (style?.chance(10)) return `$${quote}${spellTemplateText(value, quote, style)}${quote}`
  return quote + spellText(value, quote, style) + quote
}

export function pickQuote(style: Choices | null): string {
  return style?.chance(30) ? "'" : '"'
}

/** Formats a literal part of a template string, without the surrounding quotes or braces. */
export function spellTemplateText(value: string, quote: string, style: Choices | null): string {
  return spellText(value, quote, style).replace(/[{}]/g, '$&$&')
}

function spellText(value: string, quote: string, style: Choices | null): string {
  if (style === null) return JSON.stringify(value).slice(1, -1)
  return [...value].map((character) => spellCharacter(character, quote, style)).join('')
}

export function spellInt(value: bigint, style: Choices | null): string {
  const units = UNITS.filter(([, ms]) => value % ms === 0n && value < 2n ** 63n)
  if (style === null || !style.chance(30) || units.length === 0) return `${value}`
  const [unit, ms] = style.pick(units)
  return `${value / ms}${unit}`
}

const UNITS = [
  ['ms', 1n],
  ['s', 1000n],
  ['m', 60_000n],
  ['h', 3_600_000n],
  ['d', 86_400_000n],
] as const

export function spellFloat(value: number, style: Choices | null): string {
  const plain = /[.e]/.test(`${value}`) ? `${value}` : `${value}.0`
  if (style === null) return plain
  const [mantissa, exponent] = value.toExponential().split('e')
  const ways = [
    plain,
    `${mantissa}e${exponent}`,
    `${mantissa}E${exponent?.replace('+', '')}`,
    plain.replace(/^(\d+\.\d+)$/, '$100'),
  ]
  return style.pick(ways)
}

function spellCharacter(character: string, quote: string, style: Choices): string {
  const mustEscape = character === quote || character === '\\'
  if (!mustEscape && !style.chance(25)) return character
  const short = SHORT.get(character)
  if (short !== undefined && style.chance(50)) return short
  const units = Array.from({ length: character.length }, (_, at) =>
    character.charCodeAt(at).toString(16).padStart(4, '0'),
  )
  return units.map((unit) => `\\u${style.chance(50) ? unit.toUpperCase() : unit}`).join('')
}

const SHORT: ReadonlyMap<string, string> = new Map([
  ['"', '\\"'],
  ['\\', '\\\\'],
  ["'", "\\'"],
  ['/', '\\/'],
  ['\b', '\\b'],
  ['\f', '\\f'],
  ['\n', '\\n'],
  ['\r', '\\r'],
  ['\t', '\\t'],
])

const SPACES: readonly string[] = [
  ' ',
  '\n',
  '\t',
  '  ',
  '\r\n',
  '/**/',
  '/* " */',
  "/* }' { */",
  '/*/ **/',
  '// "x" /*\n',
  '//\n',
  '/* 😀\u0001 */',
  '',
]

/** Joins the tokens with random spacing, or one per line if `style` is null. */
export function render(tokens: readonly string[], style: Choices | null): string {
  if (style === null) return tokens.join('\n')
  const dense = style.chance(30)
  let text = dense ? '' : style.pick(SPACES)
  tokens.forEach((token, index) => {
    const before = tokens[index - 1]
    const space = index === 0 || dense ? '' : style.pick(SPACES)
    text += before !== undefined && needsSpace(before, space + token) ? ` ${space}${token}` : `${space}${token}`
  })
  return dense ? text : text + style.pick(SPACES)
}

/** Whether a space is needed to keep the scanner from reading `next` as part of the token `before`. */
function needsSpace(before: string, next: string): boolean {
  if (/\w$/.test(before) && /^\w/.test(next)) return true
  if (/^\d/.test(before) && next.startsWith('.')) return true
  // In a template, two adjacent opening braces would be read as an escaped brace.
  if (/.\{$/s.test(before) && next.startsWith('{')) return true
  return before === '/' && next.startsWith('/')
}
