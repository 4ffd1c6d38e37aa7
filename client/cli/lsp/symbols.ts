import { builtins } from '../../../lang/builtins/index.ts'
import { REPEATED_HEADER } from '../../../lang/module/files.ts'
import { formatDefinition } from '../../../lang/module/signature.ts'
import { completionOf } from '../../../lang/tools/completion.ts'
import { caseOf, describe, recordOf } from '../../../lang/types/inferred.ts'
import { infer, statementStart } from './infer.ts'
import { completeLabel, completeString, fieldSuggestions } from './literals.ts'
import { isDot, isName, itemsOf, openBrackets, type Place, type Section, Source, type Token } from './source.ts'
import type { Description, Suggestion } from './suggestion.ts'

/** Returns the suggestions for the text between `from` and the cursor. */
export function complete(source: Source, cursor: number): { from: number; suggestions: readonly Suggestion[] } {
  const before = source.text.slice(0, cursor)
  const after = source.text.slice(cursor)
  // The placeholder stands for the rest of the word, so that `seat.` parses.
  const filled = new Source(`${before}_${after}`)
  const place = filled.placeAt(cursor)
  if (place && /^["']/.test(place.token.text) && place.token.start < cursor)
    return { from: place.token.start + 1, suggestions: completeString(filled, place, cursor) }
  if (place === undefined || !/^\$?[A-Za-z_]/.test(place.token.text)) return { from: cursor, suggestions: [] }
  if (isField(place)) {
    const totals = totalsAt(filled, place).map((label): Suggestion => ({ label, kind: 'field', detail: 'int' }))
    if (totals.length > 0) return { from: place.token.start, suggestions: totals }
    const receiver = inferReceiver(filled, place)?.type ?? []
    const { variants = [] } = caseOf(receiver, 'map') ?? {}
    const suggestions = fieldSuggestions(receiver).filter(({ label }) =>
      variants.every(({ fields }) => fields?.has(label)),
    )
    return { from: place.token.start, suggestions }
  }
  const columns = columnsAt(filled, place)
  if (columns !== undefined) {
    const suggestions = columns.map(({ name, detail }): Suggestion => ({ label: name.text, kind: 'field', detail }))
    return { from: place.token.start, suggestions }
  }
  const labels = completeLabel(filled, place)
  if (labels !== undefined) return { from: place.token.start, suggestions: labels }
  // Mistakes in other programs, such as an unclosed brace, must not affect the result. Only their signatures matter.
  const { start } = place.section
  const others = filled.sections.filter((section) => section !== place.section && place.section.kind !== 'other')
  const context = others
    .map((other) => `${filled.signatureOf(other)}${other.kind === 'program' ? '{}' : ''}\n`)
    .join('')
  const { from, candidates } = completionOf(context + before.slice(start), [])
  const suggestions = candidates.map(({ text, kind }) => {
    const label = text.replace(/\($/, '')
    return { label, kind, ...(label !== text && describeCallable(source, label)) }
  })
  return {
    from: from - context.length + start,
    suggestions: [...completeString(filled, place, cursor), ...suggestions],
  }
}

/** Describes the name at a place: the signature of what it refers to, or its inferred type. */
export function describeName(source: Source, place: Place): Description | undefined {
  const { text } = place.token
  if (!isName(place.token)) return undefined
  // The clause `sum` of an index is not the built-in function.
  if (place.section.kind === 'index' && place.section.tokens[place.index - 1]?.text === ')') return undefined
  const column = columnsAt(source, place)?.find(({ name }) => name.text === text)
  if (column !== undefined) return { detail: column.detail }
  const declaration = declarationOf(source, place)
  if (declaration !== undefined) return describeDeclaration(source, declaration)
  if (isCall(place) && builtins.has(text)) return describeCallable(source, text)
  const type = infer(source, place)?.type
  if (type === undefined) return undefined
  const named = type.flatMap(({ declared }) =>
    declared?.name ? [`type ${declared.name} = ${formatDefinition(declared)};`] : [],
  )
  const doc = isField(place) ? fieldAt(source, place)?.field.doc : undefined
  return { detail: [`${text}: ${describe(type)}`, ...named].join('\n'), ...(doc && { documentation: doc }) }
}

/** Finds the name that declares a program, key, index, type, field or variable. */
export function findDefinition(source: Source, place: Place): Token | undefined {
  const columns = columnsAt(source, place)
  if (columns !== undefined) return columns.find(({ name }) => name.text === place.token.text)?.name
  if (!isField(place)) return declarationOf(source, place)?.name ?? bindingOf(place)
  const found = fieldAt(source, place)
  return found && source.placeAt(found.offset)?.token
}

/** Finds the declaration of `b`, given its place in `a.b`. */
function fieldAt(source: Source, place: Place) {
  const receiver = inferReceiver(source, place)
  const field = recordOf(receiver?.type ?? [])?.fields.find(({ name }) => name === place.token.text)
  return receiver && field && { field, offset: receiver.offsetOf(field.at) }
}

/** If the place is in a list of an index declaration, returns the parts of its key, and then the fields of the key's value. */
function columnsAt(source: Source, { section, index }: Place) {
  const [open] = section.kind === 'index' ? openBrackets(section.tokens, index) : []
  const key =
    open === undefined
      ? undefined
      : findCallable(source, section.tokens[section.tokens.findIndex(({ text }) => text === '(') - 1]?.text ?? '')
  if (key?.kind !== 'key') return undefined
  // The value's type ends a declaration, and may be the name of another type.
  const isValue = ({ tokens }: Section, { kind, name }: Section) =>
    kind === 'type' && name?.text === tokens.at(-2)?.text
  const { tokens } = source.reachable(key, isValue).at(-1) ?? key
  const record = tokens.at(-2)?.text === '}' ? openBrackets(tokens, tokens.length - 2).at(-1) : undefined
  return [...itemsOf(key.tokens, 2), ...(record === undefined ? [] : itemsOf(tokens, record))].flatMap(
    ([name, ...type]) =>
      name && isName(name) ? { name, detail: source.text.slice(name.start, (type.at(-1) ?? name).end) } : [],
  )
}

/** Returns the totals that can follow `index(…).`. Inference cannot find them, because no other field compiles there. */
function totalsAt(source: Source, { section: { tokens }, index }: Place): readonly string[] {
  const open = tokens[index - 2]?.text === ')' ? openBrackets(tokens, index - 2).at(-1) : undefined
  if (open === undefined || tokens[open - 2]?.text === 'scan') return []
  const called = findCallable(source, tokens[open - 1]?.text ?? '')
  if (called?.kind !== 'index') return []
  return called.tokens
    .filter((token, at) => isName(token) && called.tokens[at - 1]?.text === ')')
    .map(({ text }) => text)
}

function isField({ section, index }: Place): boolean {
  return isDot(section.tokens[index - 1])
}

function isCall(place: Place): boolean {
  return place.section.tokens[place.index + 1]?.text === '(' && !isField(place)
}

/** Infers the type of `a`, given the place of `b` in `a.b`. */
function inferReceiver(source: Source, { section, index }: Place) {
  const token = section.tokens[index - 2]
  return token && infer(source, { section, index: index - 2, token })
}

function declarationOf(source: Source, place: Place): Section | undefined {
  const { section, index, token } = place
  if (token === section.name) return section
  if (isCall(place)) return findCallable(source, token.text)
  const constant = source.sections.find(({ kind, name }) => kind === 'const' && name?.text === token.text)
  const isType = /^[:[=|]$/.test(section.tokens[index - 1]?.text ?? '') && (index < section.body || !bindingOf(place))
  const type = isType
    ? source.sections.find(({ kind, name }) => kind === 'type' && name?.text === token.text)
    : undefined
  const isLabel = section.tokens[index + 1]?.text === ':' && /^[{,]$/.test(section.tokens[index - 1]?.text ?? '')
  if (constant !== undefined && !isField(place) && !isLabel && (index > section.body || type === undefined))
    return constant
  return type
}

function findCallable({ sections }: Source, called: string): Section | undefined {
  return sections.find(({ kind, name }) => kind !== 'type' && kind !== 'const' && name?.text === called)
}

export function describeCallable(source: Source, name: string): Description | undefined {
  const declared = findCallable(source, name)
  const builtin = builtins.get(name)
  if (declared !== undefined) return describeDeclaration(source, declared)
  return builtin && { detail: builtin.signature, documentation: builtin.summary }
}

function describeDeclaration(source: Source, section: Section): Description {
  const comments =
    source.text
      .slice(source.sectionAt(section.start - 1)?.end, section.start)
      .split(REPEATED_HEADER)
      .at(-1) ?? ''
  const lines = Array.from(comments.matchAll(/^[ \t]*\/\/\/(?!\/) ?(.*)/gm), ([, line]) => line)
  return { detail: source.signatureOf(section), documentation: lines.join('\n') }
}

/** Finds where a variable is introduced: by the innermost loop or `catch` around it, or else as a parameter or by an assignment. */
function bindingOf({ section: { tokens, body }, index, token }: Place): Token | undefined {
  if (!isName(token)) return undefined
  const word = (at: number) => tokens[at]?.text ?? ';'
  const uses = tokens.flatMap(({ text }, at) => (text === token.text && !isDot(tokens[at - 1]) ? [at] : []))
  const around = openBrackets(tokens, index)
  const loop = uses.findLast((at) => {
    if (word(at - 1) === 'catch' && word(at + 1) === '{') return at === index || around.includes(at + 1)
    if (word(at - 1) !== 'for' && !(word(at - 1) === ',' && word(at - 3) === 'for')) return false
    const bracket = openBrackets(tokens, at).at(-1) ?? -1
    const scope = word(bracket) === '[' ? bracket : tokens.findIndex(({ text }, next) => next > at && text === '{')
    return at === index || around.includes(scope)
  })
  const introduces = (at: number) => {
    if (word(at + 1) !== ':') return word(at + 1) === '=' && !':|'.includes(word(at - 1))
    return at < body ? openBrackets(tokens, at).length === 1 : statementStart(tokens, at) === at
  }
  return tokens[loop ?? uses.find(introduces) ?? -1]
}
