import { tokenOffsets } from '../../../lang/diagnostics/blame.ts'
import { compileModule, LanguageError } from '../../../lang/index.ts'
import { statementStarts } from '../../../lang/parse/statements.ts'
import { reservedWords } from '../../../lang/parse/words.ts'
import { lineEnd, offsetAt } from '../../../lang/source.ts'
import type { Inferred } from '../../../lang/types/inferred.ts'
import { blank, isDot, isName, openBrackets, type Place, type Section, type Source, type Token } from './source.ts'

export interface Inference {
  readonly type: Inferred
  /** Converts a token index in `type`, such as that of a record's field, to an offset in the file. */
  offsetOf(at: number): number
}

const HEADER = 'module m;'
const CLOSERS: Readonly<Record<string, string>> = { '(': ')', '[': ']', '{': '}' }
const ATTEMPTS_MAX = 5

/**
 * Infers the type of the expression that ends with a token. The program may be unfinished, so we try three versions: the
 * whole program, the program up to the end of the line, and the earlier statements followed by the expression alone.
 */
export function infer(source: Source, place: Place): Inference | undefined {
  const { section, index, token } = place
  const { tokens, start } = section
  if (section.kind !== 'program') return undefined
  const statement = statementStart(tokens, index)
  const path = `${upTo(source, section, statement)} return ${source.text.slice(tokens[pathStart(tokens, index)]?.start, token.start)}`
  return (
    inferIn(source, place, upTo(source, section, tokens.length), token.start - start) ??
    inferIn(source, place, closedAt(source, section, lineEnd(source.text, token.end)), token.start - start) ??
    inferIn(source, place, `${path}${token.text}._${closing(tokens, statement)}`, path.length)
  )
}

/** Finds the type that the surrounding code expects of a literal. The program may be unfinished after `cursor`. */
export function inferExpected(source: Source, place: Place, cursor: number): Inference | undefined {
  const { section, token } = place
  if (section.kind !== 'program') return undefined
  const cut = closedAt(source, section, lineEnd(source.text, cursor))
  // The last version supplies the block of an `if`.
  for (const program of [upTo(source, section, section.tokens.length), cut, cut.replace(/(?<!\})\}+$/, '{}$&')]) {
    const found = inferIn(source, place, program, token.start - section.start, true)
    if (found) return found
  }
  return undefined
}

function upTo({ text }: Source, { start, tokens }: Section, end: number): string {
  return text.slice(start, tokens[end - 1]?.end)
}

function closing(tokens: readonly Token[], end: number): string {
  return openBrackets(tokens, end).reduce((text, at) => (CLOSERS[tokens[at]?.text ?? ''] ?? '') + text, '')
}

/** A program up to an offset, followed by the closing brackets that it lacks. */
function closedAt(source: Source, section: Section, offset: number): string {
  const end = section.tokens.findLastIndex(({ start }) => start < offset) + 1
  return upTo(source, section, end) + closing(section.tokens, end)
}

/**
 * Checks a version of a program together with the declarations that it uses, and returns the type at `offset` in
 * `program`. Invalid earlier statements and the bodies of invalid callees are removed.
 */
function inferIn(
  source: Source,
  { section, index }: Place,
  program: string,
  offset: number,
  isExpected = false,
): Inference | undefined {
  const { tokens } = section
  const pieces = source
    .reachable(section, (user, used) => user.mentions.has(used.name?.text))
    .map((of) => ({ of, text: of === section ? program : source.text.slice(of.start, of.end) }))
  const originOf = (compiledOffset = 0) => {
    let rest = compiledOffset - HEADER.length
    for (const piece of pieces) {
      if (rest <= piece.text.length) return { piece, offset: piece.of.start + rest }
      rest -= piece.text.length + 1
    }
    return undefined
  }
  for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt += 1) {
    const text = HEADER + pieces.map((piece) => piece.text).join('\n')
    try {
      const types = new Map<number, Inferred>()
      compileModule(text, (at, type, role = false) => role === isExpected && types.set(at, type), true)
      const offsets = tokenOffsets(text)
      const type = types.get(offsets.indexOf(HEADER.length + offset))
      return type?.length ? { type, offsetOf: (at) => originOf(offsets[at])?.offset ?? 0 } : undefined
    } catch (error) {
      if (!(error instanceof LanguageError)) throw error
      const origin = error.position && originOf(offsetAt(text, error.position))
      if (origin?.piece.of.kind !== 'program') return undefined
      const { piece } = origin
      if (piece.of !== section) {
        piece.text = `${source.signatureOf(piece.of)} { return 0; }`
        continue
      }
      const at = tokens.findLastIndex(({ start }) => start <= origin.offset)
      const first = tokens[statementStart(tokens, at)]
      const last = tokens.slice(at, index).find((token) => token.text === ';')
      if (at <= section.body || first === undefined || last === undefined) return undefined
      piece.text = blank(piece.text, { start: first.start - section.start, end: last.end - section.start })
    }
  }
  return undefined
}

/** Returns the index of the first token of the statement that contains the token `index`. */
export function statementStart(tokens: readonly Token[], index: number): number {
  return statementStarts(tokens.slice(0, index).map(({ text }) => text)).at(-1) ?? 0
}

/** Returns the index of the first token of a path such as `f(x).a[0].b`, given its last token. */
function pathStart(tokens: readonly Token[], last: number): number {
  const isClosing = (at: number) => /^[)\]]$/.test(tokens[at]?.text ?? '')
  for (let at = last; ; ) {
    if (isDot(tokens[at - 1])) at -= 2
    else if (isClosing(at)) {
      at = (openBrackets(tokens, at).at(-1) ?? 0) - 1
      const isOperand = isClosing(at) || (isName(tokens[at]) && !reservedWords.has(tokens[at]?.text ?? ''))
      if (!isOperand || tokens[at]?.end !== tokens[at + 1]?.start) return at + 1
    } else return at
  }
}
