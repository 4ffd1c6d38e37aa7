// Compiles `get`, `exists`, `.count`, `.sum` and the range of a `scan` or `page` whose operand is an index.
import type { CallExpression, Declaration, DeclaredIndex, Expression, Scan } from '../ast.ts'
import { abbreviate } from '../diagnostics/abbreviate.ts'
import { TokenError } from '../errors.ts'
import { AMBIGUOUS_BOUND, boundValues } from '../indexes/definition.ts'
import { encodeColumn, fitsInEntry } from '../indexes/entries.ts'
import { fillParts, joinKey, type KeyPart, keyPartProblem } from '../key-parts.ts'
import { costs, limits } from '../limits.ts'
import { memoize } from '../lru.ts'
import { conform, type Expectation } from '../module/conform.ts'
import { typeProblem } from '../module/stored-records.ts'
import type { Frame } from '../runtime/frame.ts'
import { valueBytes } from '../size.ts'
import type { Value } from '../value.ts'
import { spendBytes } from '../value-operations.ts'
import { assignedNames } from '../walk.ts'
import { checkedValue, remember } from './declared-keys.ts'
import type { Compile, Evaluate, Scope } from './evaluate.ts'
import type { Select } from './page.ts'

/** Compiles `get` or `exists` for a unique index. */
export function compileLookUp(type: string, call: CallExpression, declared: DeclaredIndex, compile: Compile): Evaluate {
  const open = compileOpening(call, declared, compile)
  return (frame) => {
    const { reader, leading } = open(frame)
    frame.step(call.at, costs.get)
    const record = reader.get(leading)
    if (type === 'exists') return record !== undefined
    if (record === undefined) return null
    return checkedValue(remember(record[0], declared.key.value, frame), record[1], frame, call.at)
  }
}

/** Compiles `index(…).count` or `index(…).sum`. */
export function compileTotal(name: string, call: CallExpression, declared: DeclaredIndex, compile: Compile): Evaluate {
  const open = compileOpening(call, declared, compile)
  return (frame) => {
    const { reader, leading } = open(frame)
    frame.step(call.at, costs.get)
    return reader.total(leading, name)
  }
}

/** Compiles the operand and the bounds of a scan. With `needsBounds`, a bound must not be null. */
export function compileIndexRange(
  scan: Scan,
  declared: DeclaredIndex,
  compile: Compile,
  scope: Scope,
  needsBounds = false,
): Select {
  const { prefix, yields, from, to, isReverse } = scan
  const call = prefix as CallExpression
  const open = compileOpening(call, declared, compile)
  const compileBound = (bound: Expression | null) => {
    const nodes = bound === null ? [] : boundValues(bound, (name) => scope.routines?.has(name) === true)
    const evaluate = compileColumns(nodes, declared, call.args.length, compile, !needsBounds && nodes[0] === bound)
    const mayBeBuilt = nodes[0] === bound && !isInput(bound, scope)
    return (frame: Frame, start: string, leading: string) => {
      const values = evaluate(frame)
      const [first = null] = values
      if (mayBeBuilt && isAmbiguous(first, declared.columns.slice(call.args.length), frame))
        throw new TokenError('invalid_argument', AMBIGUOUS_BOUND, bound?.at)
      return first === null ? '' : start + encodeAll(leading, values, frame)
    }
  }
  const lower = compileBound(from)
  const upper = compileBound(to)
  return (frame) => {
    const { reader, leading } = open(frame)
    const { index } = reader
    const start = yields === 'groups' ? index.counterPrefix : index.prefix
    return {
      range: [start + leading, lower(frame, start, leading), upper(frame, start, leading), isReverse],
      identity: (yields === 'groups' ? yields : '') + index.text + leading,
      read: (range, most, offset) => reader.scan(range, most, offset, scan),
    }
  }
}

/** Whether the value is a literal or the client's argument, which can equal a result of `key(…)` only by coincidence. */
function isInput(node: Expression, { declaration: program, locals }: Scope): boolean {
  return (
    node.type === 'literal' ||
    (node.type === 'variable' &&
      !locals.has(node.at) &&
      program?.isExported === true &&
      inputsOf(program).has(node.name))
  )
}

const inputsOf = memoize(({ parameters, body }: Declaration) => {
  const assigned = assignedNames(body)
  return new Set(parameters.map(({ name }) => name).filter((name) => !assigned.has(name)))
})

/** Whether a bound is a string from `key(…)`, and that call would select other records if it were written in place. */
function isAmbiguous(bound: Value, columns: DeclaredIndex['columns'], frame: Frame): boolean {
  const parts = frame.keyParts?.get(bound)
  if (parts === undefined || parts[0] === bound) return false
  return parts.every((part, offset) => columns[offset] && typeProblem(part, columns[offset].type, '') === undefined)
}

/** Compiles the leading values. The result checks the caller's access, and finds the index in the store. */
function compileOpening({ args, at }: CallExpression, declared: DeclaredIndex, compile: Compile) {
  const evaluate = compileColumns(args, declared, 0, compile, false)
  const { parts, parameters } = declared.key
  // The argument that fixes each parameter of the key, or -1.
  const sources = parameters.map((parameter) =>
    declared.columns.slice(0, args.length).findIndex(({ part }) => part === parts.indexOf(parameter)),
  )
  return (frame: Frame) => {
    const values = evaluate(frame)
    frame.step(at, costs.call)
    const leading = encodeAll('', values, frame)
    const given = sources.map((source) => values[source])
    const unknown = given.findIndex((value) => keyPartProblem(value) !== undefined)
    const fixed = fillParts(parts, (unknown < 0 ? given : given.slice(0, unknown)) as KeyPart[])
    const start = joinKey(unknown < 0 ? fixed : [...fixed, '']).slice(0, limits.keyBytesMax + 1)
    return { reader: frame.transaction.openIndex(declared, start, unknown < 0, at), leading }
  }
}

/** Compiles values for the columns from `first` onwards, and checks their types. */
function compileColumns(
  nodes: readonly Expression[],
  { name, columns }: DeclaredIndex,
  first: number,
  compile: Compile,
  mayBeNull: boolean,
): (frame: Frame) => readonly Value[] {
  const compiled = nodes.map((node, offset) => {
    const column = columns[first + offset]
    if (column === undefined) throw new Error(`the checker accepted too many values for the index ${name}`)
    const expectation: Expectation = {
      type: mayBeNull ? { kind: 'optional', of: column.type } : column.type,
      subject: `in the index ${name}, the value of ${abbreviate(column.name)}`,
      at: node.at,
      undeclared: 'keep',
    }
    return { evaluate: compile(node), expectation }
  })
  return (frame) =>
    compiled.map(({ evaluate, expectation }) => {
      const value = evaluate(frame)
      // The converted value is not used, because a large int would lose digits as a float.
      conform(value, expectation, frame.spend)
      return value
    })
}

function encodeAll(start: string, values: readonly Value[], frame: Frame): string {
  const encoded = start + values.map(encodeColumn).join('')
  frame.spend(costs.entry * values.length)
  spendBytes(encoded.length, frame.spend)
  if (fitsInEntry(encoded)) return encoded
  spendBytes(valueBytes(values), frame.spend)
  // Every entry differs from these values within `indexedBytesMax` bytes, so the rest affects no comparison.
  return Buffer.from(encoded).toString('utf8', 0, limits.indexedBytesMax + 4)
}
