import type { DeclaredKey } from '../ast.ts'
import { abbreviate } from '../diagnostics/abbreviate.ts'
import type { Finding } from '../diagnostics/rules.ts'
import { fillParts } from '../key-parts.ts'
import { formatKey } from '../module/signature.ts'
import { ANY, fromDeclared, type Inferred, onlyString } from './inferred.ts'
import { quote, type Relations } from './relations.ts'

/** See "Reserved prefixes" in docs/reference/language.md. */
const RESERVED_PREFIXES = [
  'lock/',
  'leader/',
  'import-progress/',
  'migration/',
  'archive-progress/',
  'etcd/lease/',
  'keyv/',
  '$bytes:',
]

/** The types of the parts of a key or prefix. */
export type Layout = readonly Inferred[]

/** The layout of a declared key, or of the prefix that arguments of the types `args` give. */
export function layoutOf(
  { parts, parameters }: DeclaredKey,
  args = parameters.map(({ type }) => fromDeclared(type)),
): Layout {
  return fillParts(parts, args).map((part) => (typeof part === 'string' ? literalPart(part) : part))
}

export function literalPart(text: string): Inferred {
  return [{ kind: 'string', values: new Set([text]) }]
}

/** Compares keys and prefixes with a module's key declarations. */
export class Layouts {
  readonly #declared: readonly { readonly key: DeclaredKey; readonly layout: Layout }[]
  readonly #relations: Relations

  constructor(keys: readonly DeclaredKey[], relations: Relations) {
    this.#declared = keys.map((key) => ({ key, layout: layoutOf(key) }))
    this.#relations = relations
  }

  /** Reports each declaration that can produce the same key as an earlier one. */
  collisions(): readonly Finding[] {
    return this.#declared.flatMap(({ key, layout }) => {
      const [first = key] = this.matching(layout, false)
      const sentence = `${key.name} and ${describeKey(first)} can be the same key; give them different strings at the same position`
      return first === key ? [] : [{ at: key.at + 1, rule: 'key-collision', sentence }]
    })
  }

  /** Reports each declaration whose fixed strings put it under a reserved prefix. */
  reserved(): readonly Finding[] {
    return this.#declared.flatMap(({ key, layout }) => {
      const isUnder = (prefix: string) =>
        prefix.split('/').every((piece, index, { length }) => {
          const texts = layout[index] ? [...(layout[index][0]?.values ?? [''])] : []
          return texts.some((text) => (index === length - 1 ? text.startsWith(piece) : text === piece))
        })
      const prefix = RESERVED_PREFIXES.find(isUnder)
      const sentence = `Decree keeps its own data under "${prefix}", which the keys of ${key.name} would share; choose another prefix`
      return prefix === undefined ? [] : [{ at: key.at + 1, rule: 'reserved-prefix', sentence }]
    })
  }

  /** The declarations that can produce this key, or a key with this prefix. */
  matching(given: Layout, isPrefix: boolean): readonly DeclaredKey[] {
    // Most declarations differ in a fixed string, which takes much less than a step to find out.
    this.#relations.spend(Math.ceil(this.#declared.length / 8))
    const texts = given.map(onlyString)
    return this.#declared
      .filter(({ layout }) => (isPrefix ? layout.length > given.length : layout.length === given.length))
      .filter(({ key }) => key.parts.every((part, at) => typeof part !== 'string' || part === (texts[at] ?? part)))
      .filter(({ layout }) => given.every((part, index) => this.canEqual(part, layout[index] ?? ANY)))
      .map(({ key }) => key)
  }

  canEqual(a: Inferred, b: Inferred): boolean {
    this.#relations.spend(1)
    return this.#relations.restrict(a, b).length > 0 || this.#relations.restrict(b, a).length > 0
  }

  /** Explains why a key or prefix that is spelled out probably means a declared key. */
  misspelling(given: Layout, isPrefix: boolean): string | undefined {
    const texts = given.map(onlyString)
    const words = texts.filter((text) => text !== undefined)
    if (words.length === 0) return undefined
    const [covering, second] = this.matching(given, isPrefix).filter(({ parts }) =>
      texts.some((text, index) => text === parts[index]),
    )
    // Only a spelled-out prefix can span several declarations.
    if (isPrefix && second) return undefined
    if (covering)
      return `this spells out the declared key ${describeKey(covering)}; write ${isPrefix ? 'scan ' : ''}${covering.name}(…)`
    for (const { key } of this.#declared) {
      this.#relations.spend(words.length * key.parts.length)
      if (words.every((word) => key.parts.includes(word) || word === key.name))
        return `these parts do not match the declared key ${describeKey(key)}`
      if (isPrefix ? key.parts.length <= given.length : key.parts.length !== given.length) continue
      const [wrong, another] = texts.flatMap((text = '', index) => {
        const part = key.parts[index]
        return typeof part === 'string' && part !== text ? [{ text, part }] : []
      })
      if (wrong === undefined || another) continue
      const isShortened = wrong.text.length >= 3 && wrong.part.startsWith(wrong.text)
      if (isShortened || this.#relations.suggest(wrong.text, [wrong.part], wrong.part.length > 5 ? 2 : 1))
        return `no declared key has ${quote(wrong.text)} here; did you mean ${describeKey(key)}? Otherwise, declare this key too`
    }
    return undefined
  }
}

export function describeKey(key: DeclaredKey): string {
  return abbreviate(formatKey(key), 200)
}
