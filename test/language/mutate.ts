import type { Choices } from './choices.ts'
import { randomFloat, randomInt, randomString } from './random-value.ts'
import { spellFloat, spellString, spellTemplateText } from './spelling.ts'

/** A kind of small mutation that can be applied to a program's text. */
export type Mutation =
  | 'literal'
  | 'kind'
  | 'sign'
  | 'space'
  | 'comment'
  | 'joined'
  | 'split'
  | 'deleted'
  | 'doubled'
  | 'swapped'
  | 'replaced'

export const mutations: readonly Mutation[] = [
  ...(['literal', 'kind', 'sign', 'space', 'comment', 'joined'] as const),
  ...(['split', 'deleted', 'doubled', 'swapped', 'replaced'] as const),
]

/** Tokens whose meaning depends on their neighbours. */
const TRICKY_TOKENS: readonly string[] = [
  '- ! = == != < <= + * / % && & || | ?? ? . , ; : $ ( ) [ ] { }',
  '?. $" $\' $"{ }{ }" }\' {{ }} for continue return module export program int',
  'get put scan after limit ttl expires in if else true null a e5',
  '" \\ // /* */ 1 0 .5 1. 01 1e 1e5 9223372036854775808 1e999 \' ` \u0001',
].flatMap((line) => line.split(' '))

/** Joins the tokens into program text, applying the mutation `change` at a random position. */
export function mutated(choices: Choices, tokens: readonly string[], change: Mutation): string {
  if (tokens.length === 0) return choices.pick(TRICKY_TOKENS)
  const isPlace = APPLIES_TO[change]
  const places = tokens.map((_, index) => index).filter((index) => isPlace(tokens[index] ?? ''))
  const at = choices.pick(places.length > 0 ? places : [0])
  const token = tokens[at] ?? ''
  const before = tokens.slice(0, at)
  const behind = tokens.slice(at + 1)
  const text = (...middle: string[]) => [...before, ...middle, ...behind].join(' ')
  switch (change) {
    case 'literal':
      return text(anotherValue(choices, token))
    case 'kind':
      return text(anyLiteral(choices))
    case 'sign':
      return text(choices.pick(['-', '!', '+', '- -']), token)
    case 'space':
      return [...before, token].join(' ') + choices.pick(['\n', '\t', '  ', '\r\n', '\f', '\u00a0']) + behind.join(' ')
    case 'comment':
      return text(token, choices.pick(['/**/', '//\n', '/* " */', '/*', '// x', '*/', '/*/*/']))
    case 'joined':
      return [...before, token].join(' ') + behind.join(' ')
    case 'split': {
      const half = 1 + choices.below(Math.max(1, token.length - 1))
      return text(token.slice(0, half), token.slice(half))
    }
    case 'deleted':
      return text()
    case 'doubled':
      return text(token, token)
    case 'swapped':
      return [...before, behind[0] ?? '', token, ...behind.slice(1)].join(' ')
    case 'replaced':
      return text(choices.pick(TRICKY_TOKENS))
  }
}

const isLiteral = (token: string) => /^(\$?["']|\d|\}.)/s.test(token)
const anywhere = () => true

const APPLIES_TO: Readonly<Record<Mutation, (token: string) => boolean>> = {
  literal: isLiteral,
  kind: isLiteral,
  sign: isLiteral,
  space: anywhere,
  comment: anywhere,
  joined: anywhere,
  split: (token) => token.length > 1,
  deleted: anywhere,
  doubled: anywhere,
  swapped: anywhere,
  replaced: anywhere,
}

function anotherValue(choices: Choices, token: string): string {
  const [, open, close] = /^(\$"|\}).*(["{])$/s.exec(token) ?? []
  if (open !== undefined) return open + spellTemplateText(randomString(choices), '"', choices) + close
  if (!/^\d/.test(token)) return spellString(randomString(choices), choices)
  return /[.eE]/.test(token) ? spellFloat(randomFloat(choices), choices) : `${randomInt(choices)}`
}

function anyLiteral(choices: Choices): string {
  return anotherValue(choices, choices.pick(['"', '1', '1.0']))
}
