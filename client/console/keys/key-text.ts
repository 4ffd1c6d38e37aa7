import { parseKey } from '../../../lang/key-parts.ts'

/** A UUID, a ULID or a hash. Its first characters are enough to recognize it. */
const IDENTIFIER = /^(?=.*\d)([\da-f-]{24,}|[\dA-Z]{26})$/i
/** Longer texts may not fit into a column. */
const LENGTH_MAX = 32

/** Removes the padding from the numbers in a key, or in the end of a key. */
export function withoutPadding(key: string): string {
  return key.replace(/[^/]+/g, (part) => (isNumber(part) ? String(parseKey(part)[0]) : part))
}

export function isNumber(part: string): boolean {
  return typeof parseKey(part)[0] !== 'string'
}

/**
 * Shortens identifiers and long texts to the words that distinguish them: the first word, and each word at which
 * another text starts to differ. A long text also keeps its end.
 */
export function abbreviateAll(texts: readonly string[]): readonly string[] {
  const all = texts.map((text) => text.match(IDENTIFIER.test(text) ? /-?\w{1,8}/g : /.[\p{L}\p{N}]{0,15}/gsu) ?? [])
  return texts.map((text, row) => {
    const words = all[row] ?? []
    const isIdentifier = IDENTIFIER.test(text)
    if (!isIdentifier && text.length <= LENGTH_MAX) return text
    const forks = [0, ...all.map((other) => words.findIndex((word, at) => word !== other[at]))]
    const end = isIdentifier ? words.length : Math.max(...forks)
    const isKept = (at: number) => at >= end || forks.includes(at)
    return words.map((word, at) => (isKept(at) ? word : isKept(at - 1) ? '…' : '')).join('')
  })
}

/** Returns a short label for each key of a folder. */
export function keyLabels(keys: readonly string[], folder: string): readonly string[] {
  const split = keys.map((key) => (key.slice(folder.length) || key).split('/'))
  const columns = Array.from({ length: Math.max(...split.map(({ length }) => length)) }, (_, index) => {
    const parts = split.map((each) => each[index] ?? '')
    // Without the quotes, the text "7" would look like the number 7, which is a different key.
    const isMixed = parts.some(isNumber)
    return abbreviateAll(
      parts.map((part) =>
        isNumber(part) ? withoutPadding(part) : isMixed && /^-?[\d.]+$/.test(part) ? `"${part}"` : part,
      ),
    )
  })
  return abbreviateAll(split.map((parts, row) => parts.map((_, index) => columns[index]?.[row]).join('/')))
}
