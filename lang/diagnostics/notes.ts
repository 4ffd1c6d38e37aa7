import type { Facts, LiteralPlace } from '../compile/check.ts'
import { TokenError } from '../errors.ts'
import { scan } from '../parse/scan.ts'
import type { Position } from '../source.ts'
import type { Value } from '../value.ts'
import { languageError } from './blame.ts'
import { joined } from './placeholders.ts'

/**
 * Says that a valid program probably does something else than it seems to, and what to write instead. The note does not
 * change what the program does.
 */
export interface Note {
  /** One sentence, which ends with the position. */
  readonly message: string
  readonly position: Position
}

/** The notes about a program, in the order of the text. `literals` are those of the text. */
export function notesOf(text: string, facts: Facts, literals: readonly Value[]): readonly Note[] {
  const isSuspicious =
    text.includes('${') ||
    (text.includes('//') && HALVED.test(text)) ||
    facts.keyLiterals.some(isSuspect, literals) ||
    facts.prefixLiterals.some(isSuspect, literals)
  // Most programs end here. This is done for every new text, so it must not take long.
  if (facts.doubts.length === 0 && !isSuspicious) return NO_NOTES
  const found: { readonly at: number; readonly sentence: string }[] = []
  const add = (at: number, sentence: string | undefined): void => {
    if (sentence !== undefined) found.push({ at, sentence })
  }
  for (const { at, tell } of facts.doubts) add(at, tell(literals))
  const keys = [...facts.keyLiterals, ...facts.prefixLiterals]
  for (const { slot, at } of keys) add(at, placeholderInKey(String(literals[slot]), facts))
  if (isSuspicious) {
    const keyTokens = new Set(keys.map((key) => key.at))
    let at = 0
    scan(text, {
      token(start, end, kind) {
        const isValue = kind === 'string' && !keyTokens.has(at)
        if (isValue) add(at, placeholderInValue(text.slice(start + 1, end - 1), facts))
        at += 1
      },
      comment(start, end) {
        if (HALVED.test(text.slice(start - 2, end)))
          add(at - 1, '// begins a comment; write / to divide, which gives an int for ints')
      },
    })
  }
  if (found.length === 0) return NO_NOTES
  found.sort((a, b) => a.at - b.at)
  return found.slice(0, NOTES_MAX).flatMap(({ at, sentence }) => {
    const { message, position } = languageError(new TokenError('syntax_error', sentence, at), text, false)
    return position === undefined ? [] : [{ message, position }]
  })
}

/** Whether the key may have a placeholder. `this`: the literals of the text. */
function isSuspect(this: readonly Value[], { slot }: LiteralPlace): boolean {
  const key = this[slot]
  return typeof key === 'string' && (key.includes('{') || key.includes('$'))
}

/** `get "cart/${user}"`: all users would share one key. */
function placeholderInKey(key: string, facts: Facts): string | undefined {
  let isCertain = key.includes('${')
  const written = joined(key, (placeholder) => {
    const [, sign = '', name = ''] = /^(\$?)(\w*)/.exec(placeholder) ?? []
    if (facts.variables.has(name) || facts.parameters.has(name)) isCertain = true
    const isVariable = facts.variables.has(name) && !(sign === '$' && facts.parameters.has(name))
    return isVariable ? placeholder.slice(sign.length) : `$${placeholder.slice(sign.length)}`
  })
  if (written === undefined || !isCertain) return undefined
  return `texts have no placeholders, so this is always the same key; write ${written}`
}

/** `return "total: ${n}"`. Without a variable of that name, the text may be a template for others. */
function placeholderInValue(value: string, { variables }: Facts): string | undefined {
  const names = [...value.matchAll(/\$\{(\w+)/g)].map(([, name = '']) => name)
  if (names.length === 0 || !names.every((name) => variables.has(name))) return undefined
  return `texts have no placeholders; write ${joined(value, (placeholder) => `str(${placeholder})`)}`
}

/** `n // 2` at the end of a line: in other languages, this divides. */
const HALVED = /[\w)\]] ?\/\/ ?\d+;?[ \t]*$/m

const NO_NOTES: readonly Note[] = []

/** More notes than this would hide each other. */
const NOTES_MAX = 10
