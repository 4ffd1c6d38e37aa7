import type { Field, RecordType, Type } from '../ast.ts'
import { abbreviate } from '../diagnostics/abbreviate.ts'
import { nearestName } from '../diagnostics/suggestion.ts'
import { limits } from '../limits.ts'
import { memoize } from '../lru.ts'
import { formatStep, partType, required } from '../module/conform.ts'
import { acceptedBy } from '../module/defaults.ts'
import { fieldNamed, membersOf, variantFor } from '../module/variants.ts'
import {
  ABSENT,
  ANY,
  type Case,
  caseOf,
  describe,
  fromDeclared,
  type Inferred,
  NEVER,
  NULL,
  nameOf,
  without,
} from './inferred.ts'

/** Thrown when a module has used up `limits.typeStepsMax`. */
export const TOO_COMPLEX = new Error('the module is too complex to check')

export const INT_DIVISION =
  'comes from a division of ints, which drops the fraction; write float(a) / b, or int(a / b) if that is intended'

/** Combines and compares inferred types. Each pair is examined once, so shared types cost no more than their text. */
export class Relations {
  #steps = 0
  readonly #joins = memoize((a: Case) => memoize((b: Case) => this.#joinCases(a, b)))
  readonly #misfits = this.#misfitFinder(true)
  readonly #uncheckedMisfits = this.#misfitFinder(false)
  readonly #widened = memoize((one: Case) => memoize((given: Case) => this.#caseWithInts(one, given)))

  /** The fields that are the tag of any union in the module. */
  readonly tags: ReadonlySet<string>

  constructor(tags: ReadonlySet<string>) {
    this.tags = tags
  }

  spend(steps: number): void {
    this.#steps += steps
    if (this.#steps > limits.typeStepsMax) throw TOO_COMPLEX
  }

  /** The type of a value that has either type. Returns `a` itself if it includes `b`. */
  readonly join = (a: Inferred, b: Inferred): Inferred => {
    this.spend(1)
    if (a === b || a === ANY || b.length === 0) return a
    if (b === ANY || a.length === 0) return b
    let joined = a
    for (const other of b) {
      const index = a.findIndex(({ kind }) => kind === other.kind)
      const one = a[index]
      const both = one === undefined || one === other ? other : this.#joins(one)(other)
      if (both !== one) joined = one === undefined ? [...joined, both] : joined.with(index, both)
    }
    return joined
  }

  joinAll(types: readonly Inferred[]): Inferred {
    if (types.length <= 8) return types.reduce(this.join, NEVER)
    // Joining one type at a time would copy the strings of a long list again for each element.
    const half = types.length >> 1
    return this.join(this.joinAll(types.slice(0, half)), this.joinAll(types.slice(half)))
  }

  /** Joins the results for each case or variant of `type`. For `any`, the result is `any`. */
  mapCases(type: Inferred, result: (one: Case) => Inferred): Inferred {
    return type === ANY ? ANY : this.joinAll(type.flatMap(variantsOf).map(result))
  }

  #joinCases(a: Case, b: Case): Case {
    this.spend(10)
    const variants = a.kind === 'map' && this.tags.size > 0 ? this.#joinVariants(a, b) : undefined
    if (variants === undefined) {
      if (this.#isInstance(b, a)) return this.#widened(a)(b)
      if (this.#isInstance(a, b)) return this.#widened(b)(a)
    } else if (variants === a.variants) return a
    else if (a.declared?.kind === 'record' && a.declared.variants && a.fields === b.fields) return { ...a, variants }
    const items =
      a.items?.length === b.items?.length
        ? a.items?.map((item, index) => this.join(item, b.items?.[index] ?? NEVER))
        : undefined
    const both: Case = {
      kind: a.kind,
      ...this.#joinValues(a, b),
      of: a.of && this.join(a.of, b.of ?? NEVER),
      items: items?.every((item, index) => item === a.items?.[index]) ? a.items : items,
      fields: a.kind === 'map' ? this.#joinFields(a, b) : undefined,
      variants,
      hazard: a.hazard ?? b.hazard,
      missedDefault: a.missedDefault ?? b.missedDefault,
      origin: a.origin ?? b.origin,
      isPartial: (a.isPartial ?? a.declared) && (b.isPartial ?? b.declared) && (a.isPartial ?? b.isPartial),
      keys: b.keys?.every((key) => a.keys?.includes(key))
        ? a.keys
        : a.keys && b.keys && [...new Set([...a.keys, ...b.keys])],
      isZero: a.isZero && b.isZero,
    }
    return Object.entries(both).every(([name, value]) => a[name as keyof Case] === value) ? a : both
  }

  /** Keeps maps with different tags apart, so that each can be compared with its variant of a union. */
  #joinVariants(a: Case, b: Case): Case['variants'] {
    if (!a.variants && !b.variants && this.#tagsOf(a) === this.#tagsOf(b)) return undefined
    let joined = variantsOf(a)
    for (const other of variantsOf(b)) {
      this.spend(joined.length)
      const index = joined.findIndex((one) => this.#tagsOf(one) === this.#tagsOf(other))
      const one = joined[index]
      const both = one === undefined || one === other ? other : this.#joins(one)(other)
      if (both !== one) joined = one === undefined ? [...joined, both] : joined.with(index, both)
    }
    return joined
  }

  readonly #tagsOf = memoize(({ fields }: Case) => {
    const valuesOf = (tag: string) => [...(caseOf(fields?.get(tag) ?? NEVER, 'string')?.values ?? [])].sort()
    return JSON.stringify(Array.from(this.tags, valuesOf))
  })

  /** Keeps the variants whose tags can have the values that `allowed` returns. */
  narrowed(type: Inferred, allowed: (tag: string) => Inferred): Inferred {
    const map = caseOf(type, 'map')
    if (map?.variants === undefined) return type
    let { variants } = map
    for (const tag of this.tags) {
      const values = allowed(tag)
      variants = variants.filter((one) => this.restrict(this.read(this.field(one, tag)), values).length > 0)
    }
    this.spend(map.variants.length * this.tags.size)
    if (variants.length === map.variants.length) return type
    return type.flatMap((one) => (one !== map ? [one] : variants.length > 0 ? [{ ...map, variants }] : []))
  }

  /** Adds the ints that `given` has where `type` has floats. They remain ints until a run-time check converts them. */
  withInts(type: Inferred, given: Inferred): Inferred {
    this.spend(1)
    if (type === given) return type
    const int = caseOf(given, 'int')
    if (int && caseOf(type, 'float')) return this.join(type, [int])
    const cases = type.map((one) => (one.of ? this.#widened(one)(caseOf(given, one.kind) ?? one) : one))
    return cases.every((one, index) => one === type[index]) ? type : cases
  }

  #caseWithInts(one: Case, given: Case): Case {
    const { fields, of = NEVER } = one
    if (one.variants !== undefined) return this.#joins(one)(given)
    if (fields === undefined) {
      const widened = this.withInts(of, this.parts(given))
      return widened === of ? one : { ...one, of: widened }
    }
    const changed = [...(given.fields ?? [])].flatMap(([name, value]) => {
      const old = fields.get(name) ?? NEVER
      const widened = this.withInts(old, value)
      return widened === old ? [] : [[name, widened] as const]
    })
    if (changed.length === 0) return one
    this.spend(fields.size)
    return { ...one, fields: new Map([...fields, ...changed]) }
  }

  /** Whether `record` is a declared record that describes all fields of `one`. */
  #isInstance(one: Case, { declared, fields }: Case): boolean {
    if (declared?.kind !== 'record' || (one.declared === undefined && one.of?.length !== 0)) return false
    this.spend(one.fields?.size ?? 0)
    return (
      [...(one.fields?.keys() ?? [])].every((name) => fields?.has(name)) &&
      this.#uncheckedMisfits(declared)(one) === undefined
    )
  }

  #joinValues(a: Case, b: Case): Pick<Case, 'values' | 'declared'> {
    const { values } = a
    if (values === undefined || b.values === undefined) return { values: undefined, declared: undefined }
    this.spend(b.values.size)
    if ([...b.values].every((value) => values.has(value))) return { values, declared: a.declared }
    this.spend(values.size)
    const all = new Set([...values, ...b.values])
    const declared = a.declared ?? b.declared
    const known = declared && fromDeclared(declared)[0]?.values
    return { values: all, declared: [...all].every((value) => known?.has(value)) ? declared : undefined }
  }

  #joinFields(a: Case, b: Case): Case['fields'] {
    let joined: Map<string, Inferred> | undefined
    for (const name of new Set([...(a.fields?.keys() ?? []), ...(b.fields?.keys() ?? [])])) {
      let both = this.join(this.field(a, name), this.field(b, name))
      const missedDefault = caseOf(both, 'absent') && (defaultIn(a, name) ?? defaultIn(b, name))
      if (missedDefault) both = this.join(both, [{ kind: 'absent', missedDefault }])
      if (both === a.fields?.get(name)) continue
      joined ??= new Map(a.fields)
      joined.set(name, both)
    }
    return joined ?? a.fields
  }

  /** The type of a map's field, which includes `absent` unless the field is certainly set. */
  field({ fields, of = NEVER }: Case, name: string): Inferred {
    return fields?.get(name) ?? this.join(of, ABSENT)
  }

  /** The type that reading a field gives. */
  read(field: Inferred): Inferred {
    const absent = caseOf(field, 'absent')
    if (absent === undefined) return field
    return this.join(without(field, 'absent'), absent.missedDefault ? [{ ...absent, kind: 'null' }] : NULL)
  }

  /** The type of a list's elements or a map's values. A record's undeclared fields are assumed to be absent. */
  readonly parts = memoize(({ declared, fields, of = NEVER }: Case) =>
    without(this.joinAll([declared && fields?.size ? NEVER : of, ...(fields?.values() ?? [])]), 'absent'),
  )

  /** Keeps the kinds and values that `allowed` also has. */
  restrict(type: Inferred, allowed: Inferred): Inferred {
    if (type === ANY || allowed === ANY) return type
    return type.flatMap((one) => {
      const other = caseOf(allowed, one.kind) ?? (one.kind === 'float' ? caseOf(allowed, 'int') : undefined)
      if (other?.values === undefined || other.values === one.values) return other === undefined ? [] : [one]
      return this.#withValues(one, other.values, (value) => one.values?.has(value) !== false)
    })
  }

  /** Removes the strings that `excluded` contains. */
  exclude(type: Inferred, excluded: ReadonlySet<string>): Inferred {
    if (type === ANY) return type
    return type.flatMap((one) =>
      one.kind === 'string' && one.values ? this.#withValues(one, one.values, (value) => !excluded.has(value)) : [one],
    )
  }

  #withValues(one: Case, candidates: ReadonlySet<string>, isKept: (value: string) => boolean): Inferred {
    this.spend(candidates.size)
    const values = new Set([...candidates].filter(isKept))
    return values.size === 0 ? NEVER : [{ ...one, values }]
  }

  /**
   * Explains why a value may not fit a declared type. The text continues the value's name: `.seats must be int, …`.
   * `isChecked` says that the value will be checked at run time, which adds the defaults.
   */
  misfit(type: Inferred, declared: Type, isChecked = true): string | undefined {
    this.spend(1)
    if (type === ANY || required(declared).kind === 'any') return undefined
    for (const one of type) {
      const isNull = one.kind === 'null' || one.kind === 'absent'
      if (isNull && declared.kind === 'optional') continue
      if (one.kind === 'absent') return type.length === 1 ? ' is missing' : ' may be missing'
      const misfits = isChecked ? this.#misfits : this.#uncheckedMisfits
      const problem = isNull ? mustBe(nameOf(declared), one, type) : misfits(required(declared))(one)
      if (problem !== undefined) return problem
    }
    return undefined
  }

  #misfitFinder(isChecked: boolean) {
    return memoize((type: Type) => memoize((one: Case) => this.#caseMisfit(one, type, isChecked)))
  }

  #caseMisfit(one: Case, type: Type, isChecked: boolean): string | undefined {
    if (one.variants) return this.misfit(one.variants, type, isChecked)
    if (one.kind === 'int' && type.kind === 'float') return one.hazard === undefined ? undefined : ` ${INT_DIVISION}`
    if (one.kind === 'map' && type.kind === 'record')
      return type.variants
        ? this.#unionMisfit(one, type, type.variants, isChecked)
        : this.#recordMisfit(one, type, isChecked)
    if (one.kind === 'string' && type.kind === 'union' && one.values !== undefined) {
      this.spend(one.values.size)
      const other = [...one.values].find((value) => !fromDeclared(type)[0]?.values?.has(value))
      return other === undefined
        ? undefined
        : ` must be ${nameOf(type)}, not ${quote(other)}${this.suggest(other, type.values)}`
    }
    if (one.kind !== type.kind) return mustBe(nameOf(type), one, [one])
    if (!('of' in type)) return undefined
    for (const part of [one.of ?? NEVER, ...(one.fields?.values() ?? [])]) {
      const problem = this.misfit(without(part, 'absent'), type.of, isChecked)
      if (problem !== undefined) return `[…]${problem}`
    }
    return undefined
  }

  #unionMisfit(
    one: Case,
    union: RecordType,
    { tag, members }: NonNullable<RecordType['variants']>,
    isChecked: boolean,
  ) {
    if (this.#storedField(one, tag) === ANY) {
      const problems = members.map((member) => this.#recordMisfit(one, member, isChecked))
      return problems.includes(undefined) ? undefined : problems[0]
    }
    return (
      this.#fieldMisfit(one, fieldNamed(union, tag) as Field, isChecked) ??
      this.#byVariant(one, union)
        .map(([map, member]) => this.#recordMisfit(map, member, isChecked))
        .find(Boolean)
    )
  }

  /** Splits a map by the variants of `type` that its tag can select. */
  #byVariant(one: Case, type: RecordType): readonly (readonly [Case, RecordType])[] {
    if (type.variants === undefined) return [[one, type]]
    const { tag } = type.variants
    const given = this.read(this.#storedField(one, tag))
    const values = [...(caseOf(given, 'string')?.values ?? []), ...(caseOf(given, 'null') ? [null] : [])]
    this.spend(values.length * (one.fields?.size ?? 1))
    return [...new Set(values.flatMap((value) => variantFor(type, value) ?? []))].map((member) => {
      const fields = new Map(one.fields).set(tag, fromDeclared(partType(member, tag)))
      return [{ ...one, fields }, member]
    })
  }

  /** Like `field`, but a declared record is assumed to lack the fields that it does not declare. */
  #storedField(one: Case, name: string): Inferred {
    return one.declared === undefined ? this.field(one, name) : (one.fields?.get(name) ?? ABSENT)
  }

  #fieldMisfit(one: Case, field: Field, isChecked: boolean): string | undefined {
    const problem = this.misfit(
      this.#storedField(one, field.name),
      isChecked ? acceptedBy(field) : field.type,
      isChecked,
    )
    return problem && formatStep(field.name) + problem
  }

  #recordMisfit(one: Case, record: RecordType, isChecked: boolean): string | undefined {
    const [expected = one] = fromDeclared(record)
    if (one.fields === expected.fields) return undefined
    if (one.hazard !== undefined && record.fields.length > 0)
      return ' has fixed fields, but is changed at an index that can be any string; use a union as the index, or test it with in'
    const unset = record.fields.flatMap(({ name }) => (one.fields?.has(name) ? [] : [name]))
    // Further fields are allowed, unless one looks like a misspelling.
    if (one.declared === undefined) {
      for (const name of one.fields?.keys() ?? []) {
        const advice = expected.fields?.has(name) || name.length < 4 ? '' : this.suggest(name, unset, 1)
        if (advice !== '') return ` has the unknown field ${quote(name)}${advice}`
      }
    }
    for (const field of record.fields) {
      const problem = this.#fieldMisfit(one, field, isChecked)
      if (problem !== undefined) return problem
    }
    return undefined
  }

  /** The path to a field that a value has and a type does not declare, such as `.user.hash`. */
  readonly extraField = this.#extraFieldFinder(() => true)
  /** Like `extraField`, but skips named types, whose undeclared fields a caller does not receive. */
  readonly leakedField = this.#extraFieldFinder((type) => (type.name ?? required(type).name) === undefined)

  /** Like `extraField`, but only for a record that was built from a value of the declared type. */
  readonly addedField = this.#extraFieldFinder(
    () => true,
    ({ origin }, type) => origin?.kind === 'record' && origin.fields === type.fields,
  )

  #extraFieldFinder(isSearched: (type: Type) => boolean, isCounted = (_one: Case, _type: RecordType) => true) {
    const find = (value: Inferred, type: Type): string | undefined =>
      isSearched(type)
        ? value
            .flatMap(variantsOf)
            .map(inCase(required(type)))
            .find(Boolean)
        : undefined
    const inCase = memoize((type: Type) =>
      memoize((one: Case): string | undefined => {
        this.spend(1 + (one.fields?.size ?? 0))
        if ('of' in type) return find(this.parts(one), type.of)?.replace(/^/, '[…]')
        if (type.kind !== 'record' || type.fields.length === 0) return undefined
        if (type.variants)
          return this.#byVariant(one, type)
            .map(([map, member]) => find([isBuiltFor(one, type) ? { ...map, origin: member } : map], member))
            .find(Boolean)
        for (const [name, field] of one.fields ?? []) {
          const isDeclared = fromDeclared(type)[0]?.fields?.has(name)
          const rest = isDeclared ? find(field, partType(type, name)) : isCounted(one, type) ? '' : undefined
          if (rest !== undefined && without(field, 'absent').length > 0) return formatStep(name) + rest
        }
        return undefined
      }),
    )
    return find
  }

  /** Returns a suffix that suggests one of the `known` strings, or an empty string. */
  suggest(text: string, known: Iterable<string>, editsMax?: number): string {
    const candidates = [...known]
    this.spend(4 * candidates.length)
    const nearest = nearestName(text, candidates, editsMax)
    return nearest === undefined ? '' : `; did you mean ${quote(nearest)}?`
  }
}

function defaultIn({ declared, origin }: Case, name: string): string | undefined {
  const record = declared ?? origin
  return record?.kind === 'record' ? fieldNamed(record, name)?.defaultText : undefined
}

/** Whether a map is a literal, or was built from a record of the union, whose fields it would carry into another one. */
function isBuiltFor({ declared, origin }: Case, union: RecordType): boolean {
  if (origin?.kind !== 'record') return declared === undefined
  return [union, ...membersOf(union)].some(({ fields }) => fields === origin.fields)
}

function variantsOf(one: Case): readonly Case[] {
  return one.variants ?? [one]
}

/** Continues a value's name in a message. `one` is the case of `type` that is not `expected`. */
export function mustBe(expected: string, one: Case, type: Inferred): string {
  if (type.length === 1) return ` must be ${expected}, not ${describe(type)}`
  return ` must be ${expected}, but may be ${describe([one])}${one.kind === 'null' ? NULL_ADVICE : ''}`
}

export const NULL_ADVICE = '; test for null first, or use ?? to give a default'

export function quote(text: string): string {
  return JSON.stringify(abbreviate(text))
}
