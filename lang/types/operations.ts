import { abbreviate } from '../diagnostics/abbreviate.ts'
import { type Finding, RULES, type Rule } from '../diagnostics/rules.ts'
import { partType } from '../module/conform.ts'
import {
  ANY,
  type Case,
  caseOf,
  describe,
  FLOAT,
  fromDeclared,
  INT,
  type Inferred,
  type Kind,
  listOf,
  mapOf,
  NEVER,
  NULL,
  nameOf,
  onlyString,
  STRING,
  without,
} from './inferred.ts'
import { INT_DIVISION, mustBe, NULL_ADVICE, quote, type Relations } from './relations.ts'

const NUMBERS: readonly Kind[] = ['int', 'float']
const ORDERED: readonly Kind[] = [...NUMBERS, 'string', 'bytes']
/** A map with more fields is treated as a map with arbitrary keys when it is changed. */
const COPIED_FIELDS_MAX = 256

/**
 * Receives the type of the variable, field name or expression at the token `at`. A token in a loop is reported several
 * times, and the last report is the right one. If `isExpected` is set, `type` is what the surrounding code expects of
 * the expression.
 */
export type TypeObserver = (at: number, type: Inferred, isExpected?: boolean) => void

/** The rules for operators, indexes and loops, which mirror their run-time checks. Collects the findings. */
export class Operations {
  /** The first finding at each token. An error replaces a warning. */
  readonly findings = new Map<number, Finding>()
  /** The names of the declared keys that the program writes with `put`. */
  readonly writtenKeys = new Set<string>()
  readonly relations: Relations
  readonly observe: TypeObserver | undefined

  constructor(relations: Relations, observe?: TypeObserver) {
    this.observe = observe
    this.relations = relations
  }

  /** Records a finding. Returns `NEVER`, so that one mistake does not cause further findings. */
  report(at: number, sentence: string, rule: Rule = 'type-mismatch'): Inferred {
    const earlier = this.findings.get(at)
    const isFree = !earlier || (RULES[earlier.rule].severity === 'warning' && RULES[rule].severity === 'error')
    if (isFree) this.findings.set(at, { at, rule, sentence })
    return NEVER
  }

  /** Reports a value that may have none of the `kinds`. Returns the cases that do. */
  expect(type: Inferred, kinds: readonly Kind[], subject: string, at: number): Inferred {
    const wrong = type === ANY ? undefined : type.find(({ kind }) => !kinds.includes(kind))
    if (wrong === undefined) return type
    this.report(
      at,
      subject +
        mustBe(
          kinds
            .filter((kind) => kind !== 'null')
            .join(', ')
            .replace(/, (?=\w+$)/, ' or '),
          wrong,
          type,
        ),
    )
    return type.filter(({ kind }) => kinds.includes(kind))
  }

  /** Reports a null in place of a field's default, as after `w = get k ?? {}`, unless both would have the same effect. */
  checkDefault(type: Inferred, at: number, likeNull: readonly string[] = []): void {
    const text = caseOf(type, 'null')?.missedDefault
    if (text === undefined || likeNull.includes(text)) return
    const advice = 'set the field in the new map, or assign that map to a variable with a type'
    this.report(at, `a field here may be null instead of its default ${abbreviate(text)}; ${advice}`)
  }

  arithmetic(operator: string, left: Inferred, right: Inferred, at: number): Inferred {
    for (const type of [left, right]) this.checkDefault(type, at, ['0', '0.0', '[]'])
    const kinds: readonly Kind[] = operator === '+' ? [...ORDERED, 'list', 'null'] : NUMBERS
    const [a, b] = [left, right].map((type) => this.expect(type, kinds, `an operand of ${operator}`, at)) as [
      Inferred,
      Inferred,
    ]
    if (a !== ANY && b !== ANY) {
      const result = this.relations.mapCases(a, (one) =>
        this.relations.mapCases(b, (other) => this.#apply(operator, one, other, at)),
      )
      if (caseOf(result, 'int')?.hazard !== at || !caseOf(result, 'float')) return result
      this.report(at, 'a float here may still be an int, and a division of ints drops the fraction; write float(a) / b')
      return FLOAT
    }
    const known = a === ANY ? b : a
    if (caseOf(known, 'string') === undefined) return ANY
    return caseOf(known, 'null') === undefined ? STRING : this.report(at, `cannot add string and null${NULL_ADVICE}`)
  }

  #apply(operator: string, a: Case, b: Case, at: number): Inferred {
    const hazard = a.hazard ?? b.hazard
    if (b.kind === 'int' && a.isZero && '*/'.includes(operator)) return [a]
    if (b.isZero && a.kind === 'int' && operator === '/') return INT
    if (a.kind === 'int' && b.kind === 'int') return [{ kind: 'int', hazard: operator === '/' ? at : hazard }]
    if (NUMBERS.includes(a.kind) && NUMBERS.includes(b.kind)) {
      if (hazard !== undefined) this.report(at, `an operand of ${operator} ${INT_DIVISION}`)
      return FLOAT
    }
    if (a.kind === b.kind)
      return [
        a.kind === 'list'
          ? { kind: 'list', of: this.relations.join(a.of ?? NEVER, b.of ?? NEVER), hazard }
          : { kind: a.kind },
      ]
    const other = a.kind === 'null' ? b : b.kind === 'null' ? a : undefined
    if (other?.kind === 'list') return [{ ...other, hazard: b.kind === 'null' ? at : hazard }]
    if (other !== undefined && NUMBERS.includes(other.kind)) return [other]
    const advice =
      other !== undefined
        ? NULL_ADVICE
        : a.kind === 'list'
          ? '; write [x] to add one element'
          : '; write str(x) to join'
    return this.report(at, `cannot add ${describe([a])} and ${describe([b])}${advice}`)
  }

  /** Checks that all values of a type can be ordered among each other. */
  ordered(type: Inferred, subject: string, at: number): Inferred {
    const valid = this.expect(type, ORDERED, subject, at)
    const isMixed = valid.length > 1 && valid.some(({ kind }) => !NUMBERS.includes(kind))
    return isMixed ? this.report(at, `cannot order ${valid.map(({ kind }) => kind).join(' and ')}`) : valid
  }

  /** Reports a comparison of values that can never be equal, unless both are null. */
  comparable(left: Inferred, right: Inferred, at: number): void {
    const a = without(left, 'null')
    const b = without(right, 'null')
    if (a.length > 0 && b.length > 0) for (const type of [left, right]) this.checkDefault(type, at)
    if (a === ANY || b === ANY || a.length === 0 || b.length === 0) return
    const isRelated = ({ kind }: Case) =>
      b.some((other) => other.kind === kind || (NUMBERS.includes(kind) && NUMBERS.includes(other.kind)))
    if (!a.some(isRelated)) this.report(at, `${describe(a)} never equals ${describe(b)}`, 'never-equal')
    for (const [union, other] of [
      [a, b],
      [b, a],
    ] as const) {
      const { declared } = caseOf(union, 'string') ?? {}
      if (
        declared?.kind !== 'union' ||
        other.length > 1 ||
        this.relations.restrict(fromDeclared(declared), other).length > 0
      )
        continue
      const text = onlyString(other)
      const what = text === undefined ? describe(other) : quote(text) + this.relations.suggest(text, declared.values)
      this.report(at, `${nameOf(declared)} never equals ${what}`, 'never-equal')
    }
  }

  /** Checks `element in container`. */
  contained(element: Inferred, container: Inferred, at: number): void {
    for (const { kind, of = NEVER, items } of this.expect(
      container,
      ['string', 'list', 'map'],
      'the value to search',
      at,
    )) {
      if (kind === 'list')
        for (const item of items?.every(onlyString) ? items : [of]) this.comparable(element, item, at)
      else if (kind !== 'any') this.expect(element, ['string'], `the value to find in a ${kind}`, at)
    }
  }

  /** The type of `target[key]`. `position` is the index if it is a literal. */
  element(target: Inferred, key: Inferred, at: number, position?: number): Inferred {
    const { relations } = this
    const ofUnion = this.#fieldOfUnion(target, onlyString(key), at)
    if (ofUnion !== undefined && target.length === 1) return ofUnion
    return relations.mapCases(target, (one) => {
      if (!this.#isIndexable(one, target, key, at)) return NEVER
      if (one.kind === 'list') return one.items?.[position ?? -1] ?? relations.parts(one)
      const names = caseOf(key, 'string')?.values
      if (names === undefined)
        return key === ANY || key.length === 0 ? relations.parts(one) : relations.join(relations.parts(one), NULL)
      const name = onlyString(key)
      const isNeverSet =
        name !== undefined && name.length > 3 && one.of?.length === 0 && one.fields?.has(name) === false
      const advice = isNeverSet ? relations.suggest(name, one.fields?.keys() ?? [], 1) : ''
      if (advice !== '') return this.report(at, `this map has no field ${quote(name ?? '')}${advice}`, 'unknown-field')
      return relations.read(relations.joinAll([...names].map((each) => relations.field(one, each))))
    })
  }

  /** Returns the tag of a declared union with all its strings, and reports a field that only some variants have. */
  #fieldOfUnion(target: Inferred, name: string | undefined, at: number): Inferred | undefined {
    const { declared, fields, variants = [] } = caseOf(target, 'map') ?? {}
    if (declared?.kind !== 'record' || declared.variants === undefined || name === undefined) return undefined
    const { tag } = declared.variants
    const valuesOf = (list: readonly Case[]) => this.relations.joinAll(list.map((one) => one.fields?.get(tag) ?? NEVER))
    if (name === tag) return this.relations.restrict(fields?.get(tag) ?? ANY, valuesOf(variants))
    const [lacking] = caseOf(valuesOf(variants.filter((one) => !one.fields?.has(name))), 'string')?.values ?? []
    if (lacking === undefined) return undefined
    const advice = fields?.has(name)
      ? ` if its ${tag} is ${quote(lacking)}; test ${tag} first`
      : this.relations.suggest(name, fields?.keys() ?? [])
    return this.report(at, `${nameOf(declared)} has no field ${quote(name)}${advice}`, 'unknown-field')
  }

  #isIndexable(one: Case, target: Inferred, key: Inferred, at: number): boolean {
    const { kind, declared, fields } = one
    const name = onlyString(key)
    const what = name === undefined ? 'cannot be indexed' : `has no field ${quote(name)}`
    if (kind === 'null' && target.length > 1)
      this.report(at, `this value may be null, which ${what}; test for null first, or write ?.`)
    else if (name !== undefined && one.items?.length === 2 && caseOf(one.items[0] ?? NEVER, 'string'))
      this.report(at, `a [key, value] pair ${what}; write for _, value in …, or take the value with [1]`)
    else if (kind !== 'map' && (kind !== 'list' || name !== undefined)) this.report(at, `${describe([one])} ${what}`)
    else if (declared !== undefined && name !== undefined && fields?.has(name) === false)
      this.report(at, `${nameOf(declared)} ${what}${this.relations.suggest(name, fields.keys())}`, 'unknown-field')
    else return this.expect(key, [kind === 'list' ? 'int' : 'string'], `the index of a ${kind}`, at) === key
    return false
  }

  /** The type of `target` after `target[key] = value`. A declared record's fields keep their types. */
  withElement(target: Inferred, key: Inferred, value: Inferred, at: number): Inferred {
    const { relations } = this
    this.#fieldOfUnion(target, onlyString(key), at)
    return relations.mapCases(target, (one) => {
      if (!this.#isIndexable(one, target, key, at)) return [one]
      if (one.kind === 'list') return listOf(relations.join(relations.parts(one), value))
      const name = onlyString(key)
      if (one.declared !== undefined && name !== undefined) {
        const problem = relations.misfit(value, partType(one.declared, name), false)
        if (problem !== undefined) this.report(at, `the field ${abbreviate(name)}${problem}`)
        return problem === undefined ? relations.withInts([one], mapOf(new Map([[name, value]]), NEVER)) : [one]
      }
      const { of = NEVER, fields = new Map<string, Inferred>() } = one
      if (fields.size > COPIED_FIELDS_MAX) return mapOf(undefined, ANY)
      relations.spend(fields.size)
      if (name !== undefined) return mapOf(new Map(fields).set(name, value), of, one.origin)
      const names = caseOf(key, 'string')?.values
      const changed = new Map(fields)
      for (const each of names ?? fields.keys()) changed.set(each, relations.join(relations.field(one, each), value))
      return mapOf(changed, names === undefined ? relations.join(of, value) : of, one.origin)
    })
  }

  /** The types of a loop's variables. */
  loopVariables(source: Inferred, count: number, at: number): readonly Inferred[] {
    const { relations } = this
    const valid = this.expect(source, ['list', 'map'], 'the value to iterate over', at)
    const unpack = (pair: Inferred, index: number) =>
      relations.mapCases(this.expect(pair, ['list'], 'with two names, each element', at), ({ items, of = NEVER }) =>
        items === undefined || items.length === 2
          ? (items?.[index] ?? of)
          : this.report(at, 'with two names, each element must be a list of two values'),
      )
    return Array.from({ length: count }, (_, index) =>
      relations.mapCases(valid, (one) => {
        if (one.kind === 'map') return index === 0 ? this.keysOf(one) : relations.parts(one)
        return count === 1 ? relations.parts(one) : unpack(relations.parts(one), index)
      }),
    )
  }

  keysOf({ fields, of }: Case): Inferred {
    if (fields === undefined || fields.size === 0 || of?.length !== 0) return STRING
    this.relations.spend(fields.size)
    return [{ kind: 'string', values: new Set(fields.keys()) }]
  }
}
