import type fc from 'fast-check'
import type {
  DeclarationNode,
  Expression,
  Field,
  KeyDeclaration,
  Literal,
  ModuleNode,
  Statement,
  Type,
  TypeDeclaration,
} from '../../lang/ast.ts'
import type { Value } from '../../lang/value.ts'
import { arbitraryFrom, type Choices } from './choices.ts'
import { layOut } from './print.ts'
import { type RandomCase, type Signature, TreeGenerator } from './random-tree.ts'
import { annotationOf, randomFields, randomType, valueOfType } from './random-type.ts'
import { randomState } from './random-value.ts'
import { render } from './spelling.ts'

/** Names for helper programs. Two of them shadow built-in functions. */
const HELPERS = ['helper', 'upper', 'program', 'append', '__proto__', 's']
/** Parameter names. Most of these names are also used as assignment targets in the generated programs. */
const PARAMETERS = ['i', 's', 'l', 'm', 'e', 'keep', 'export', 'int', '__proto__']

/**
 * Generates random modules that export only `main`, along with arguments for `main`. `size` is the approximate number
 * of syntax tree nodes per program. `keysPercent` of the modules declare a key and write to it.
 */
export function randomModules(styled: boolean, size = 24, keysPercent?: number): fc.Arbitrary<RandomCase> {
  return arbitraryFrom((choices) => randomModule(choices, styled, size, false, keysPercent))
}

/**
 * Generates a random module and its inputs. By default, the module exports only `main`. If `exportsHelpers` is set, it
 * may also export helper programs, as real source files do.
 */
export function randomModule(
  choices: Choices,
  styled: boolean,
  size: number,
  exportsHelpers = false,
  keysPercent = 25,
): RandomCase {
  const literals: Value[] = []
  const programs: DeclarationNode[] = []
  const signatures: Signature[] = []
  const types: TypeDeclaration[] = []
  const annotate = (type: Type) => annotationOf(choices, type, literals, types)
  const literal = (value: Value): Literal => ({ type: 'literal', slot: literals.push(value) - 1, at: 0 })
  const keys: KeyDeclaration[] = []
  if (choices.chance(keysPercent)) {
    const id = { name: 'id', type: annotate({ kind: choices.pick(['int', 'float', 'int', 'string']) }), at: 0 }
    const parts = choices.pick([() => [literal('row'), id], () => [literal('a/'), id, literal('b')], () => [id]])()
    keys.push({
      name: 'row',
      parts,
      value: annotate({ kind: choices.pick(['float', 'int', 'any', 'string']) }),
      at: 0,
      end: 0,
    })
  }
  const declare = (name: string, isExported: boolean): Signature => {
    const parameters = randomFields(choices, PARAMETERS, 2)
    const signature = { name, parameters, result: choices.chance(60) ? randomType(choices, 2) : null }
    const callees = choices.chance(2) ? [...signatures, signature] : [...signatures]
    const body = new TreeGenerator(choices, size, { literals, callees, annotate }).body(signature)
    const uses = name === 'main' && !exportsHelpers ? programs.map(callThatNeverRuns) : []
    const declaration = {
      name,
      parameters: parameters.map((field) => ({ ...field, type: annotate(field.type) })),
      result: signature.result && annotate(signature.result),
      isExported,
      body: [...keys.flatMap(() => accesses(choices, literal, keys[0]?.parts.length === 2)), ...body, ...uses],
      at: 0,
      end: 0,
    }
    programs.splice(choices.below(programs.length + 1), 0, declaration)
    signatures.push(signature)
    return signature
  }
  for (const name of HELPERS) {
    if (choices.chance(30)) declare(choices.chance(1) ? 'helper' : name, exportsHelpers && choices.chance(50))
  }
  const parameters = argumentsFor(choices, declare('main', true).parameters)
  const module: ModuleNode = {
    type: 'module',
    name: choices.pick(['bank', 'module']),
    types,
    keys,
    indexes: [],
    programs,
    at: 0,
  }
  const style = styled ? choices : null
  const laidOut = layOut(module, literals, style)
  const text = render(laidOut.tokens, style)
  return { ...laidOut, text, entry: 'main', state: randomState(choices), parameters, nowMs: 1_700_000_000_000 }
}

/** Writes the declared key `row`, reads it in some way, and stores the result where the test compares it. */
function accesses(choices: Choices, literal: (value: Value) => Literal, hasPrefix: boolean): readonly Statement[] {
  const call = (name: string, ...args: Expression[]): Expression => ({ type: 'call', name, args, at: 0 })
  const put = (key: Expression, value: Expression): Statement => ({ type: 'put', key, value, ttl: null, at: 0 })
  const key = () => (choices.chance(30) ? call('key', literal('row'), literal(1n)) : call('row', literal(1n)))
  const read = choices.pick<() => Expression>([
    () => ({ type: 'get', key: key(), at: 0 }),
    () => ({ type: 'get', key: call('str', key()), at: 0 }),
    () => call('entry', key()),
    () => ({
      type: 'scan',
      prefix: hasPrefix ? call('row') : literal('a'),
      from: null,
      to: null,
      after: null,
      limit: null,
      isReverse: false,
      at: 0,
    }),
  ])
  return [put(key(), literal(2n)), put(literal('seen'), { type: 'list', items: [read()], at: 0 })]
}

/**
 * Builds `if false { helper(…); }`, so that the helper counts as used. The two interpreters could otherwise disagree,
 * because only the naive interpreter reports invalid literals in unused helpers.
 */
function callThatNeverRuns({ name, parameters }: DeclarationNode): Statement {
  const never = { type: 'constant', value: false, at: 0 } as const
  const call = { type: 'call', name, args: parameters.map(() => never), at: 0 } as const
  const branch = { condition: never, body: [{ type: 'callStatement', call, at: 0 }], at: 0 } as const
  return { type: 'if', branches: [branch], otherwise: [], at: 0 }
}

function argumentsFor(choices: Choices, fields: readonly Field[]): ReadonlyMap<string, Value> {
  const given = fields.filter(({ type }) => !choices.chance(type.kind === 'optional' ? 40 : 2))
  const values = new Map(given.map(({ name, type }) => [name, valueOfType(choices, type)]))
  return choices.chance(1) ? values.set('more', null) : values
}
