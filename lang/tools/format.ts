import type {
  Block,
  ConstDeclaration,
  DeclarationNode,
  For,
  If,
  IndexDeclaration,
  KeyDeclaration,
  Statement,
  Tree,
  Try,
  TypeDeclaration,
} from '../ast.ts'
import { withSourcePositions } from '../diagnostics/blame.ts'
import { Suppressions } from '../diagnostics/suppressions.ts'
import { exceeded } from '../errors.ts'
import { limits } from '../limits.ts'
import { calledName } from '../module/names.ts'
import { parseIncrementally } from '../parse/incremental.ts'
import { treeOf } from '../parse/parse.ts'
import { scan } from '../parse/scan.ts'
import { hasLineEnd } from '../source.ts'
import { ExpressionLayouts } from './format-expression.ts'
import { indexLayout, keyLayout, signatureLayout, typeLayout } from './format-signature.ts'
import { group, INDENT, indent, type Layout, renderLayout } from './layout.ts'
import { type Lexeme, Lexemes, type WrittenLiteral } from './lexemes.ts'

/**
 * Formats a program, a module, or a call such as `call bank.transfer`.
 *
 * The output has one statement per line, two-space indentation and no redundant parentheses. Lines are wrapped at 100
 * code points where possible. The syntax tree, the spelling of literals and the comments are preserved. Comments inside
 * a statement move above it, and comments inside an `else if` or a signature move to the start of the following block.
 * A type with comments, and a signature with `///` comments, keep their layout.
 * Each statement keeps its suppressions. At most one blank line is kept between statements. Formatting is idempotent.
 *
 * Throws a LanguageError if the text is not a valid program, or if the output would exceed the size limit.
 */
export function format(text: string): string {
  const formatted = formatOnce(text)
  const restored = withSourcePositions(formatted, true, () => new Suppressions(text).restoreIn(formatted))
  return restored === formatted ? formatted : formatOnce(restored)
}

function formatOnce(text: string): string {
  return withSourcePositions(text, true, () => {
    const lexemes = new Lexemes(text)
    const called = calledName(text)
    const tree = called === undefined ? treeOf(parseIncrementally(scan(text).shape)) : undefined
    const parts = tree === undefined ? [header(`call ${called}`)] : partsOf(tree)
    const formatted = new Formatter(lexemes, lexemes.literals).format(parts)
    const bytes = Buffer.byteLength(formatted)
    const kind = tree?.type ?? 'program'
    if (bytes <= limits[`${kind}BytesMax`]) return formatted
    throw exceeded(`${kind}BytesMax`, `the formatted ${kind}, of ${bytes} bytes,`, bytes, undefined)
  })
}

/**
 * Formats a program with `‹string›`, `‹int›` and `‹float›` in place of its literals, and without comments or blank
 * lines. Programs that differ only in those details produce the same output.
 *
 * `tree` must be the syntax tree of `text`. Unlike `format`, this function lets a TokenError propagate unchanged.
 */
export function formatShape(tree: Tree, text: string): string {
  const lexemes = new Lexemes(text, 'tokens')
  const literals = lexemes.literals.map((literal) => ({ ...literal, written: placeholder(literal) }))
  return new Formatter(lexemes, literals).format(partsOf(tree))
}

/** Returns the placeholder for a literal, e.g. `‹int›` for `1`, or `$"‹string›{` for the start of a template. */
function placeholder({ written, kind }: WrittenLiteral): string {
  const isAfterValue = written.startsWith('}')
  const isBeforeValue = written.endsWith('{')
  if (!isAfterValue && !isBeforeValue) return `‹${kind}›`
  return `${isAfterValue ? '}' : '$"'}‹string›${isBeforeValue ? '{' : '"'}`
}

/** A syntax element that starts on a new line in the formatted output. */
type Part = Statement | Header | (DeclarationNode & { readonly type: 'declaration' }) | TypePart
type TypePart =
  | (ConstDeclaration & { readonly type: 'const' })
  | (TypeDeclaration & { readonly type: 'type' })
  | (KeyDeclaration & { readonly type: 'key' })
  | (IndexDeclaration & { readonly type: 'index' })

/** A module header such as `module bank`, or a stored program call such as `call bank.transfer`. */
interface Header {
  readonly type: 'header'
  readonly at: number
  readonly text: string
}

function header(text: string): Header {
  return { type: 'header', at: 0, text }
}

function isTypePart({ type }: Part): boolean {
  return type === 'const' || type === 'type' || type === 'key' || type === 'index'
}

function partsOf(tree: Tree): readonly Part[] {
  if (tree.type === 'program') return tree.body
  const constants = (tree.constants ?? []).map((constant): Part => ({ ...constant, type: 'const' }))
  const types = tree.types.map((type): Part => ({ ...type, type: 'type' }))
  const keys = tree.keys.map((key): Part => ({ ...key, type: 'key' }))
  const indexes = tree.indexes.map((index): Part => ({ ...index, type: 'index' }))
  const programs = tree.programs.map((program): Part => ({ ...program, type: 'declaration' }))
  return [header(`module ${tree.name}`), ...constants, ...types, ...keys, ...indexes, ...programs].sort(
    (a, b) => a.at - b.at,
  )
}

/** A formatted statement or comment, which takes up one or more complete output lines. */
interface Item {
  readonly text: string
  readonly isAfterEmptyLine: boolean
}

/**
 * A formatted statement. `end` is the index of its last token. `inner` holds the comments found inside the statement,
 * which are moved to the lines above it.
 */
interface FormattedStatement {
  readonly text: string
  readonly end: number
  readonly inner: readonly Lexeme[]
}

/** The comments between two tokens. */
interface Gap {
  /** Comments that stay on the line of the previous token. */
  readonly trailing: readonly Lexeme[]
  /** Comments on lines of their own. */
  readonly own: readonly Lexeme[]
}

class Formatter {
  readonly #lexemes: Lexemes
  readonly #brackets: ReadonlyMap<number, number>
  readonly #literals: readonly WrittenLiteral[]

  /** `literals` contains the text to write for each literal. */
  constructor(lexemes: Lexemes, literals: readonly WrittenLiteral[]) {
    this.#lexemes = lexemes
    this.#brackets = lexemes.brackets
    this.#literals = literals
  }

  format(parts: readonly Part[]): string {
    const items = this.#items(parts, -1, this.#lexemes.tokens.length, 0, [])
    return items.length === 0 ? '' : `${joined(items)}\n`
  }

  /**
   * Formats the statements and comments between the tokens `open` and `close`. `moved` holds extra comments to put at
   * the start of the block, such as those from an `else if` condition.
   */
  #items(
    parts: readonly Part[],
    open: number,
    close: number,
    level: number,
    moved: readonly Lexeme[],
  ): readonly Item[] {
    const items = moved.map((comment): Item => this.#comment(comment, level, false))
    let previous = open
    for (const [index, part] of parts.entries()) {
      const isAfterEmptyLine = this.#isAfterEmptyLine(this.#lexemes.tokens[part.at]?.start ?? 0)
      const { end, text, inner } = this.#formatPart(part, level)
      const trailing = this.#gap(end, end + 1).trailing.map((comment) => ` ${this.#commentText(comment)}`)
      const [first, ...rest] = [
        ...this.#comments(previous, part.at, level),
        ...inner.map((comment, index) => this.#comment(comment, level, isAfterEmptyLine && index === 0)),
        { text: text + trailing.join(''), isAfterEmptyLine: isAfterEmptyLine && inner.length === 0 },
      ]
      const isApart = part.type === 'declaration' || (isTypePart(part) && parts[index - 1]?.type !== part.type)
      items.push(isApart ? { ...first, isAfterEmptyLine: true } : first, ...rest)
      previous = end
    }
    items.push(...this.#comments(previous, close, level))
    return items
  }

  #formatPart(part: Part, level: number): FormattedStatement {
    if (part.type === 'declaration') return this.#declaration(part)
    if (part.type === 'if') return this.#if(part, level)
    if (part.type === 'for') return this.#for(part, level)
    if (part.type === 'try') return this.#try(part, level)
    const end = this.#lastTokenOf(part.at)
    if (isTypePart(part) && this.#commentsBetween(part.at, end).length > 0) {
      // Comments in a type describe its fields and must stay beside them, so keep the author's layout.
      return { end, text: this.#asWritten(part.at, end), inner: [] }
    }
    const layout =
      part.type === 'header'
        ? part.text
        : simpleStatementLayout(part, new ExpressionLayouts(this.#lexemes, this.#literals))
    return { end, text: renderLine([layout, ';'], level), inner: this.#commentsBetween(part.at, end) }
  }

  #asWritten(first: number, last: number): string {
    const { text, tokens } = this.#lexemes
    return text.slice(tokens[first]?.start, tokens[last]?.end)
  }

  #declaration(declaration: DeclarationNode): FormattedStatement {
    const { at, body, end } = declaration
    let open = at
    while (this.#brackets.get(open) !== end) open += 1
    const comments = this.#commentsBetween(at, open)
    // A doc comment must stay before its parameter or field, so keep the author's layout.
    if (comments.some(({ start }) => this.#lexemes.text.startsWith('///', start)))
      return { end, text: this.#asWritten(at, open) + this.#block(body, open, 0, []).text, inner: [] }
    // Move other comments in the signature into the body. If we moved them above the declaration instead, they could
    // become part of its doc comment.
    const { text } = this.#block(body, open, 0, comments)
    return {
      end,
      text:
        renderLine([signatureLayout(declaration, new ExpressionLayouts(this.#lexemes, this.#literals)), ' {'], 0) +
        text,
      inner: [],
    }
  }

  /**
   * Returns the index of the last token of the statement that begins at `first`, including any semicolon. The statement
   * must not contain a block.
   */
  #lastTokenOf(first: number): number {
    let last = first
    while (this.#lexemes.tokenText(last) !== ';') {
      const next = (this.#brackets.get(last) ?? last) + 1
      const isEnd = next === this.#lexemes.tokens.length || this.#lexemes.tokenText(next) === '}'
      if (isEnd) return next - 1
      last = next
    }
    return last
  }

  #for({ at, names, each, body }: For, level: number): FormattedStatement {
    const layouts = new ExpressionLayouts(this.#lexemes, this.#literals)
    const head = renderLine([`for ${names.join(', ')} in `, indent(layouts.of(each)), ' {'], level)
    const open = this.#findOpeningBrace(layouts.last + 1)
    const { end, text } = this.#block(body, open, level, [])
    return { end, text: head + text, inner: this.#commentsBetween(at, open) }
  }

  #try({ at, body, name, nameAt, handler }: Try, level: number): FormattedStatement {
    const tried = this.#block(body, at + 1, level, [])
    const { end, text } = this.#block(handler, nameAt + 1, level, this.#commentsBetween(tried.end, nameAt + 1))
    const whole = `${INDENT.repeat(level)}try {${tried.text} catch ${name} {${text}`
    return { end, text: whole, inner: this.#commentsBetween(at, at + 1) }
  }

  #if({ branches, otherwise }: If, level: number): FormattedStatement {
    let text = ''
    let inner: readonly Lexeme[] = []
    let end = -1
    for (const { at, condition, body } of branches) {
      const isFirst = end === -1
      const layouts = new ExpressionLayouts(this.#lexemes, this.#literals)
      // The `}` in `} else if` counts toward the line width, so include it in the layout. Strip the brace afterwards,
      // because the previous block already ends with one.
      const head = renderLine([isFirst ? 'if ' : '} else if ', indent(layouts.of(condition)), ' {'], level)
      text += isFirst ? head : head.trimStart().slice(1)
      const open = this.#findOpeningBrace(layouts.last + 1)
      const within = this.#commentsBetween(isFirst ? at : end, open)
      if (isFirst) inner = within
      const block = this.#block(body, open, level, isFirst ? [] : within)
      text += block.text
      end = block.end
    }
    if (this.#lexemes.tokenText(end + 1) !== 'else') return { end, text, inner }
    const open = end + 2
    const block = this.#block(otherwise, open, level, this.#commentsBetween(end, open))
    // An empty `else` is omitted.
    return { end: block.end, text: block.text === '}' ? text : `${text} else {${block.text}`, inner }
  }

  /** Formats a block's contents and closing brace. The caller writes the opening brace. */
  #block(block: Block, open: number, level: number, moved: readonly Lexeme[]): { end: number; text: string } {
    const end = this.#brackets.get(open) ?? open
    const { trailing } = this.#gap(open, open + 1)
    const items = this.#items(block, open, end, level + 1, moved)
    const behind = trailing.map((comment) => ` ${this.#commentText(comment)}`).join('')
    if (items.length === 0 && trailing.length === 0) return { end, text: '}' }
    const content = items.length === 0 ? '' : `${joined(items)}\n`
    return { end, text: `${behind}\n${content}${INDENT.repeat(level)}}` }
  }

  /** Returns the index of the first `{` token at or after `from`. */
  #findOpeningBrace(from: number): number {
    let open = from
    while (this.#lexemes.tokenText(open) !== '{') open += 1
    return open
  }

  /** Returns the comments between the tokens `first` and `last`. */
  #commentsBetween(first: number, last: number): readonly Lexeme[] {
    const comments: Lexeme[] = []
    for (let token = first + 1; token <= last; token += 1) comments.push(...this.#lexemes.comments(token))
    return comments
  }

  #comments(previous: number, token: number, level: number): readonly Item[] {
    const { own } = this.#gap(previous, token)
    return own.map((comment) => this.#comment(comment, level, this.#isAfterEmptyLine(comment.start)))
  }

  #comment(comment: Lexeme, level: number, isAfterEmptyLine: boolean): Item {
    return { text: INDENT.repeat(level) + this.#commentText(comment), isAfterEmptyLine }
  }

  /**
   * Splits the comments before `token` into those that trail the previous token and those that get their own line.
   * `previous` is the index of the previous token, or -1 if there is none.
   */
  #gap(previous: number, token: number): Gap {
    const { text, tokens } = this.#lexemes
    const comments = this.#lexemes.comments(token)
    let end = tokens[previous]?.end
    let count = 0
    for (const comment of comments) {
      if (end === undefined || hasLineEnd(text.slice(end, comment.start))) break
      end = comment.end
      count += 1
    }
    const next = tokens[token]
    const isFollowed = next !== undefined && count === comments.length && !hasLineEnd(text.slice(end, next.start))
    // A comment in the middle of a line normally belongs to the code after it. But a comment between a statement and
    // the closing `}` stays with the statement.
    const isOfNext = isFollowed && (this.#lexemes.tokenText(token) !== '}' || this.#lexemes.tokenText(previous) === '{')
    if (isOfNext) return { trailing: [], own: comments }
    return { trailing: comments.slice(0, count), own: comments.slice(count) }
  }

  #commentText({ start, end }: Lexeme): string {
    // Without the lookbehind, a long run of spaces inside the comment would take quadratic time.
    return this.#lexemes.text.slice(start, end).replace(/(?<![ \t\r])[ \t\r]+$/, '')
  }

  #isAfterEmptyLine(offset: number): boolean {
    const { text, has } = this.#lexemes
    if (has === 'tokens') return false
    let start = offset
    while (start > 0 && WHITESPACE.includes(text.charAt(start - 1))) start -= 1
    return EMPTY_LINE.test(text.slice(start, offset))
  }
}

/** Lays out a statement without its semicolon. */
function simpleStatementLayout(
  statement: Exclude<Statement, If | For | Try> | TypePart,
  layouts: ExpressionLayouts,
): Layout {
  switch (statement.type) {
    case 'const':
      return [`const ${statement.name} =`, layouts.value(statement.value)]
    case 'type':
      return [`type ${statement.name} = `, typeLayout(statement.definition, layouts)]
    case 'key':
      return keyLayout(statement, layouts)
    case 'index':
      return indexLayout(statement, layouts)
    case 'getStatement':
      return layouts.of(statement.get)
    case 'callStatement':
      return layouts.of(statement.call)
    case 'delete':
      return [
        'delete ',
        statement.key.type === 'scan' && !statement.key.isPage ? layouts.of(statement.key) : layouts.key(statement.key),
      ]
    case 'put':
      return layouts.put(statement)
    case 'assignment':
      return [
        statement.name,
        statement.declared ? [': ', typeLayout(statement.declared, layouts)] : '',
        ...statement.steps.map((step) => layouts.step(step)),
        ` ${statement.operator}`,
        layouts.value(statement.value),
      ]
    case 'break':
    case 'continue':
      return statement.type
    case 'return':
    case 'abort':
      return [statement.type, statement.value === null ? '' : layouts.value(statement.value)]
    default:
      return statement satisfies never
  }
}

function renderLine(layout: Layout, level: number): string {
  return INDENT.repeat(level) + renderLayout(group(layout), level, COLUMNS_MAX)
}

function joined(items: readonly Item[]): string {
  return items
    .map(({ text, isAfterEmptyLine }, index) => (isAfterEmptyLine && index > 0 ? `\n${text}` : text))
    .join('\n')
}

const WHITESPACE = ' \t\r\n'
/** Matches an empty line in a run of whitespace. */
const EMPTY_LINE = /\n[ \t]*\r?\n|\r[ \t]*\r/

/** The maximum line width. Longer lines are hard to read when two files are shown side by side. */
const COLUMNS_MAX = 100
