import { SourceTextError } from '../errors.ts'
import { borrow, type DeclarationText, declarationsOf, forBorrowing, wordsOf } from '../module/borrow.ts'
import { AD_HOC_PROGRAM, calledName } from '../module/names.ts'
import { isModule } from '../parse/header.ts'
import { offsetAt, type Position, positionAt, withoutPosition, withPosition } from '../source.ts'
import { type Completion, completionOf } from './completion.ts'

/** An error or a note. */
export interface Located {
  readonly message: string
  readonly position?: Position | undefined
}

/** A program as it is sent to a node. Each line that the user typed keeps its number. */
export interface PreparedProgram {
  readonly text: string
  /** Like `text`, but with each `$` still in place. Absent if the typed text is sent unchanged. */
  readonly verbatim?: string
  /** Precedes the name of each parameter in the request. */
  readonly parameterPrefix: string
  /** Makes an error or a note refer to the typed text. One that is inside a borrowed declaration loses its position. */
  locate(found: Located): { readonly message: string; readonly position: Position | undefined }
}

/** A module whose types, keys and indexes are available to bare statements. */
export interface SelectedModule {
  readonly name: string
  readonly declarations: readonly (DeclarationText & { readonly text: string })[]
}

const STATEMENT_WORDS = ['put', 'delete', 'if', 'for', 'break', 'continue', 'return', 'abort', 'try', 'log']

/**
 * Returns the name from an error about an unknown function in bare statements, because a module may declare it as a key
 * or an index. `hasSuggestion` is true if the error already proposes a built-in function.
 */
export function unknownFunctionIn(message: string, typed: string) {
  const [, name, advice] = /^there is no function (\w+)(; see )?/.exec(message) ?? []
  if (name === undefined || statementTokens(typed).length === 0) return undefined
  return { name, hasSuggestion: advice === undefined }
}

/** Finds a module's declarations, without parsing its source. */
export function selectModule(source: string): SelectedModule {
  const [header, ...all] = declarationsOf(source)
  const declarations = all.filter(({ kind }) => kind !== 'program').map(forBorrowing)
  return { name: header?.words[1] ?? '', declarations }
}

/**
 * Turns bare statements into a module with one program, followed by the declarations that they need. The result is an
 * ordinary request, so it needs no support from the node, and has only the rights of its token. `extra` names further
 * declarations to include. Do not send the result unless `checkStatements` has accepted the statements.
 */
export function prepareProgram(
  typed: string,
  module: SelectedModule | undefined,
  extra: readonly string[] = [],
): PreparedProgram {
  const tokens = module ? statementTokens(typed) : []
  if (module === undefined || tokens.length === 0)
    return { text: typed, parameterPrefix: '', locate: ({ message, position }) => ({ message, position }) }
  const words = tokens.map(({ word }) => word)
  const parameters = tokens.filter(({ word }) => /^\$\w/.test(word))
  const names = [...new Set(parameters.map(({ word }) => word.slice(1)))]
  // A module has no `$`. Replacing it with one character preserves the columns.
  let prefix = '_'
  while (names.some((name) => words.includes(prefix + name))) prefix = prefix === '_' ? 'P' : `${prefix}_`
  const body = parameters.reduceRight(
    (text, { from }) =>
      text.slice(0, from) + (/\w/.test(text.charAt(from - 1)) ? ' ' : '') + prefix + text.slice(from + 1),
    typed,
  )
  // A module does not report its reads, so `get customer(42);` would otherwise show nothing.
  const isExpression =
    !STATEMENT_WORDS.includes(words[0] ?? '') && !words.slice(0, -1).some((word) => /^(;|[-+]?=)$/.test(word))
  const signature = names.map((name) => `${prefix}${name}: any`).join(', ')
  const head = `module ${module.name}; export program ${AD_HOC_PROGRAM}(${signature}) { ${isExpression ? 'return ' : ''}`
  const borrowed = borrow(module.declarations, [...words, ...extra]).map((each) => each.text)
  // The head follows any leading comments, so that a `decree-ignore` among them applies to the first statement.
  const start = tokens[0]?.from ?? 0
  const wrap = (code: string) => [code.slice(0, start) + head + code.slice(start), '}', ...borrowed].join('\n')
  const text = wrap(body)
  return {
    text,
    verbatim: wrap(typed),
    parameterPrefix: prefix,
    locate({ message, position }) {
      const plain = message
        .replace(`${module.name}.${AD_HOC_PROGRAM}: `, '')
        .replace(`argument ${prefix}`, 'parameter $')
      if (position === undefined) return { message: plain, position }
      const offset = (offsetAt(text, position) ?? 0) - head.length
      const sentence = withoutPosition(plain.split('\n')[0] ?? '')
      if (offset < start || offset > body.length + 1) return { message: sentence, position: undefined }
      const own = positionAt(typed, Math.min(offset, typed.length))
      const found = offset > body.length ? sentence.replace('found "}"', 'found the end of the program') : sentence
      return { message: withPosition(found, own), position: own }
    },
  }
}

/** Returns no tokens for a text that must be sent as it is: a module, a call, or one whose error a wrapper would obscure. */
function statementTokens(text: string) {
  try {
    const tokens = isModule(text) || calledName(text) !== undefined ? [] : wordsOf(text)
    let depth = 0
    for (const { word } of tokens) if (depth >= 0) depth += Number(word === '{') - Number(word === '}')
    return depth === 0 ? tokens : []
  } catch (error) {
    if (error instanceof SourceTextError) return []
    throw error
  }
}

/** Like `completionOf`, but also offers the names that a module declares. */
export function completionIn(
  module: SelectedModule | undefined,
  text: string,
  keys: readonly string[],
  following = '',
): Completion {
  if (module === undefined || isModule(text + following)) return completionOf(text, keys, following)
  // Only the names matter, and a large module's fields would slow down typing.
  const stubs = module.declarations.map(({ kind, name, text }) =>
    kind === 'index' ? text : `${kind} ${name}${kind === 'key' ? '():' : ' ='} any;`,
  )
  const head = `module m; ${stubs.join(' ')} program ${AD_HOC_PROGRAM}() { `
  const { from, candidates } = completionOf(head + text, keys, following)
  const begun = text.slice(from - head.length)
  const before = text.slice(0, from - head.length)
  // The first word can also begin an expression, and `name:` at the start of a statement is followed by a type.
  const other = before.trim() === '' ? 'return ' : /(^|;)\s*\w+\s*:\s*\[*$/.test(before) ? '} type _ = ' : undefined
  const more = other === undefined ? [] : completionOf(head + other + begun, []).candidates
  const all = new Map([...candidates, ...more].map((candidate) => [candidate.text, candidate]))
  return { from: before.length, candidates: [...all.values()] }
}
