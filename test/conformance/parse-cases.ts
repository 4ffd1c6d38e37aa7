import { type LanguageErrorCode, type Limit, limits, type Value } from '../../lang/index.ts'
import type { Case, Entry, Outcome, Write } from './case.ts'
import { expand, formatValue, parseValue, readValue } from './notation.ts'

/**
 * Parses a case file in the format described in README.md. The placeholder `@n` in a value stands for `revisions[n]`.
 * Throws an Error if the file is invalid. The error message begins with `file:line:`.
 */
export function parseCases(text: string, file: string, revisions: readonly number[] = []): readonly Case[] {
  const lines = text.split('\n')
  const first = lines.findIndex((line) => line.startsWith('# '))
  if (first === -1) throw new Error(`${file}:1: no cases found; a case title begins with "# "`)
  const cases: Case[] = []
  let draft: Draft | undefined
  lines.forEach((line, index) => {
    if (index < first) return
    const place = `${file}:${index + 1}`
    withErrorLocation(place, () => {
      if (line === '') {
        if (draft !== undefined) cases.push(draft.finished())
        draft = undefined
      } else if (line.startsWith('# ')) {
        if (draft !== undefined) throw new Error('expected an empty line between two cases')
        draft = new Draft(line, place, revisions)
      } else if (draft === undefined) throw new Error('a case must begin with "# " and its title')
      else draft.take(line)
    })
  })
  if (draft !== undefined) throw new Error(`${file}:${lines.length}: the file ends without a line break`)
  const titles = new Map<string, string>()
  for (const { title, place } of cases) {
    const other = titles.get(title)
    if (other !== undefined) throw new Error(`${place}: the title is already used at ${other}`)
    titles.set(title, place)
  }
  return cases
}

/** The kinds of lines in a case, in the order in which they must appear. */
const ORDER = ['before', 'given', 'program', 'outcome', 'reads', 'after'] as const
type Kind = (typeof ORDER)[number]

const CODES: Record<LanguageErrorCode, true> = {
  syntax_error: true,
  unknown_name: true,
  type_error: true,
  overflow: true,
  division_by_zero: true,
  limit_exceeded: true,
  invalid_key: true,
  invalid_argument: true,
  missing_parameter: true,
  unknown_parameter: true,
  not_allowed: true,
  duplicate: true,
  unknown_index: true,
}

/** A partially parsed case. */
class Draft {
  readonly #title: string
  readonly #place: string
  readonly #revisions: readonly number[]
  readonly #source: string[]
  readonly #before = new Map<string, Entry>()
  readonly #parameters = new Map<string, Value>()
  readonly #program: string[] = []
  readonly #reads = new Map<string, Value>()
  readonly #writes = new Map<string, Write>()
  readonly #untouched = new Set<string>()
  #outcome: Outcome | undefined
  /**
   * Whether the test case must list reads or writes (`some`), must not list them (`none`), or may do either (`any`).
   */
  #effects: 'none' | 'some' | 'any' = 'any'
  #section: Kind = 'before'

  constructor(line: string, place: string, revisions: readonly number[]) {
    const title = line.slice(2)
    if (!/^[`A-Z0-9].*\S\.$/.test(title))
      throw new Error('a title must be a sentence that starts with a capital, a digit or ` and ends with a full stop')
    this.#title = title
    this.#place = place
    this.#revisions = revisions
    this.#source = [line]
  }

  take(line: string): void {
    this.#source.push(line)
    if (line.endsWith(' ')) throw new Error('trailing spaces are not allowed')
    if (line.startsWith('    ')) {
      this.#enterSection('program')
      this.#program.push(expand(line.slice(4)))
      return
    }
    const [, keyword = '', rest = ''] = /^(before|given|reads|after)\b *(.*)$/.exec(line) ?? []
    switch (keyword) {
      case 'before':
        return this.#takeBefore(expand(rest))
      case 'given':
        return this.#takeParameter(expand(rest))
      case 'reads':
        return this.#takeRead(expand(rest))
      case 'after':
        return this.#takeAfter(expand(rest))
      default:
        return this.#takeOutcome(line)
    }
  }

  finished(): Case {
    if (this.#program.length === 0) throw new Error(`the case at ${this.#place} has no program`)
    const outcome = this.#outcome
    if (outcome === undefined) throw new Error(`the case at ${this.#place} has no outcome`)
    const effects = this.#reads.size + this.#writes.size
    if (this.#effects === 'some' && effects === 0) {
      throw new Error(`the case at ${this.#place} commits, but reads and writes nothing: write "does nothing"`)
    }
    if (this.#effects === 'none' && effects > 0)
      throw new Error(`the case at ${this.#place} must not list reads or writes`)
    this.#checkRevisions()
    this.#checkAfter()
    return {
      title: this.#title,
      place: this.#place,
      source: `${this.#source.join('\n')}\n\n`,
      before: this.#before,
      parameters: this.#parameters,
      program: this.#program.join('\n'),
      outcome,
      reads: this.#reads,
      writes: this.#writes,
    }
  }

  #takeBefore(text: string): void {
    this.#enterSection('before')
    const { key, value, marks } = readEntry(text)
    if (value === null) throw new Error('null means absent: leave the line out')
    const [, version = '0', revision = '1'] = readMarks(marks, /^(?: \(version (\d+)(?:, revision (\d+))?\))?$/)
    add(this.#before, key, { value, version: Number(version), revision: Number(revision) })
  }

  #takeParameter(text: string): void {
    this.#enterSection('given')
    const [, name = '', value = ''] = /^\$(\w+) = (.*)$/s.exec(text) ?? []
    if (name === '') throw new Error('a parameter must be written as "$name = value"')
    add(this.#parameters, name, parseValue(value, this.#revisions))
  }

  #takeOutcome(line: string): void {
    this.#enterSection('outcome')
    if (this.#outcome !== undefined) throw new Error('a case can have only one outcome')
    const [, verb = '', rest = ''] = /^(returns|aborts|fails:|does not compile:) (.*)$/.exec(expand(line)) ?? []
    if (line === 'commits' || line === 'does nothing') {
      this.#outcome = { type: 'committed', value: null }
      this.#effects = line === 'commits' ? 'some' : 'none'
    } else if (verb === 'returns') this.#outcome = { type: 'committed', value: parseValue(rest, this.#revisions) }
    else if (verb === 'aborts') this.#outcome = { type: 'aborted', value: parseValue(rest, this.#revisions) }
    else if (verb !== '') {
      this.#outcome = parseFailure(verb === 'fails:' ? 'failed' : 'uncompiled', rest)
      this.#effects = 'none'
    } else throw new Error(`unrecognized line: ${line}`)
  }

  #takeRead(text: string): void {
    this.#enterSection('reads')
    const { key, value, marks } = readEntry(text)
    readMarks(marks, /^$/)
    const last = [...this.#reads.keys()].at(-1)
    if (last !== undefined && Buffer.compare(Buffer.from(last), Buffer.from(key)) > 0) {
      throw new Error('reads must be sorted by key')
    }
    add(this.#reads, key, value)
    const entry = this.#before.get(key)
    if (entry === undefined || formatValue(entry.value) !== formatValue(value)) {
      throw new Error('a read must match the initial value')
    }
  }

  #takeAfter(text: string): void {
    this.#enterSection('after')
    if (this.#outcome?.type !== 'committed') throw new Error('only a committed program has effects')
    if (text.startsWith('- ')) {
      const [key, rest] = readValue(text.slice(2))
      if (typeof key !== 'string' || rest !== '' || !this.#before.has(key)) throw new Error('expected an existing key')
      add(this.#writes, key, { value: null, version: 0 })
      return
    }
    const isWritten = text.startsWith('+ ')
    const { key, value, marks } = readEntry(isWritten ? text.slice(2) : text)
    if (isWritten) {
      const [, version = '0'] = readMarks(marks, /^(?: \(version (\d+)\))?$/)
      if (value === null) throw new Error('null means absent: write - and the key')
      add(this.#writes, key, { value, version: Number(version) })
      return
    }
    readMarks(marks, /^$/)
    const entry = this.#before.get(key)
    if (entry === undefined || formatValue(entry.value) !== formatValue(value)) {
      throw new Error('a key that is neither written (+) nor deleted (-) must keep its initial value')
    }
    this.#untouched.add(key)
  }

  #enterSection(kind: Kind): void {
    if (ORDER.indexOf(kind) < ORDER.indexOf(this.#section)) {
      throw new Error(`"${kind}" lines must come before "${this.#section}" lines`)
    }
    if (ORDER.indexOf(kind) > ORDER.indexOf('outcome') && this.#outcome === undefined) {
      throw new Error('expected an outcome before this line')
    }
    this.#section = kind
  }

  /**
   * Checks that the initial entries use revisions 1, 2, 3 and so on, without gaps. The test setup cannot skip a
   * revision, because it writes nothing but these entries.
   */
  #checkRevisions(): void {
    const found = new Set([...this.#before.values()].map(({ revision }) => revision))
    for (let revision = 1; revision <= found.size; revision += 1) {
      if (!found.has(revision))
        throw new Error(`the case at ${this.#place}: nothing was written at revision ${revision}`)
    }
  }

  #checkAfter(): void {
    if (this.#writes.size === 0 && this.#untouched.size > 0) {
      throw new Error(`the case at ${this.#place} writes nothing, so its "after" lines are redundant`)
    }
    if (this.#writes.size === 0) return
    for (const key of this.#before.keys()) {
      const count = Number(this.#writes.has(key)) + Number(this.#untouched.has(key))
      if (count !== 1)
        throw new Error(`the case at ${this.#place} needs exactly one "after" line for ${JSON.stringify(key)}`)
    }
  }
}

function parseFailure(type: 'uncompiled' | 'failed', text: string): Outcome {
  const pattern = /^([a-z_]+)(?: \((\w+)\))?(?: at line ([1-9]\d*), column ([1-9]\d*))?$/
  const [, code = '', limit, line, column] = pattern.exec(text) ?? []
  if (!isCode(code)) throw new Error('expected an error code, optionally followed by "(limit)" and a position')
  if ((code === 'limit_exceeded') !== (limit !== undefined))
    throw new Error('limit_exceeded must name a limit, and other errors must not')
  if (limit !== undefined && !isLimit(limit)) throw new Error(`unknown limit ${limit}`)
  const position = line === undefined ? null : { line: Number(line), column: Number(column) }
  return { type, code, limit: limit ?? null, position }
}

function isCode(code: string): code is LanguageErrorCode {
  return Object.hasOwn(CODES, code)
}

function isLimit(name: string): name is Limit {
  return Object.hasOwn(limits, name)
}

/** Parses `"key" = value`. Any trailing annotation, such as ` (version 3)`, is returned unparsed as `marks`. */
function readEntry(text: string): { readonly key: string; readonly value: Value; readonly marks: string } {
  const [key, rest] = readValue(text)
  if (typeof key !== 'string' || !rest.startsWith(' = ')) throw new Error('an entry must be written as "key" = value')
  const [value, marks] = readValue(rest.slice(3))
  return { key, value, marks }
}

function readMarks(text: string, pattern: RegExp): readonly string[] {
  const marks = pattern.exec(text)
  if (marks === null) throw new Error(`unexpected annotation:${text}`)
  return marks
}

function add<T>(map: Map<string, T>, key: string, value: T): void {
  if (map.has(key)) throw new Error(`${JSON.stringify(key)} is listed twice`)
  map.set(key, value)
}

function withErrorLocation(place: string, act: () => void): void {
  try {
    act()
  } catch (error) {
    throw new Error(`${place}: ${error instanceof Error ? error.message : String(error)}`)
  }
}
