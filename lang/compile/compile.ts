import type { Assignment, Block, Expression, For, If, Put, Scan, Statement } from '../ast.ts'
import { TokenError } from '../errors.ts'
import type { Frame } from '../runtime/frame.ts'
import { isKeep, type Lifetime, ttlOf } from '../runtime/ttl.ts'
import { type Opened, opened, type Value } from '../value.ts'
import { isList, isMap, typeName } from '../values.ts'
import { compileAssignment } from './assignment.ts'
import type { Facts } from './check.ts'
import { compileBool, compileExpression, compileKey, slotOf } from './expressions.ts'
import { isChange } from './in-place.ts'
import { compileRange } from './scan.ts'

/** Executes statements in a frame, and returns how execution goes on. Throws a TokenError. */
export type Perform = (frame: Frame) => Flow

/** The program goes on with the next statement, or behind the innermost loop, or has ended. */
type Flow = typeof NEXT | typeof BREAK | typeof END
const [NEXT, BREAK, END] = [0, 1, 2] as const

/**
 * Compiles a checked tree into closures, which run about ten times faster than an interpreter of the tree. The closures
 * do not depend on the values of literals, which are in the frame.
 */
export function compileBlock(block: Block, facts: Facts): Perform {
  const statements = block.map((statement) => compileStatement(statement, facts))
  return (frame) => {
    for (const perform of statements) {
      const flow = perform(frame)
      if (flow !== NEXT) return flow
    }
    return NEXT
  }
}

function compileStatement(statement: Statement, facts: Facts): Perform {
  const { at } = statement
  switch (statement.type) {
    case 'getStatement':
    case 'assignment': {
      const isGet = statement.type === 'getStatement'
      const act = isGet ? compileExpression(statement.get, facts) : compileTracked(statement, facts)
      return (frame) => {
        frame.step(at)
        act(frame)
        return NEXT
      }
    }
    case 'put':
      return compilePut(statement, facts)
    case 'delete': {
      if (statement.key.type === 'scan') return compileDeleteAll(statement.key, facts)
      const key = compileKey(statement.key, facts)
      return (frame) => {
        frame.step(at)
        frame.put(key(frame), null, at)
        return NEXT
      }
    }
    case 'if':
      return compileIf(statement, facts)
    case 'for':
      return compileFor(statement, facts)
    case 'break':
      return (frame) => {
        frame.step(at)
        return BREAK
      }
    case 'return':
    case 'abort': {
      const value = compileExpression(statement.value, facts)
      const hasAborted = statement.type === 'abort'
      return (frame) => {
        frame.step(at)
        frame.end(value(frame), hasAborted, at)
        return END
      }
    }
    default:
      return statement satisfies never
  }
}

/** Compiles an assignment, which passes on to its variable whether null was added (see `NullJoins`). */
function compileTracked(assignment: Assignment, facts: Facts): (frame: Frame) => void {
  const assign = compileAssignment(assignment, facts)
  if (!facts.deletesRanges) return assign
  const slot = slotOf(assignment.name, facts)
  const keepsOld = assignment.operator !== '=' || isChange(assignment)
  return (frame) => {
    const joins = frame.nullJoins?.begin()
    if (keepsOld) joins?.read(slot)
    assign(frame)
    joins?.assigned(slot, joins.isAffected)
  }
}

function compilePut(put: Put, facts: Facts): Perform {
  const { at } = put
  const key = compileKey(put.key, facts)
  const value = compileExpression(put.value, facts)
  const lifetime = compileLifetime(put.ttl, facts)
  return (frame) => {
    frame.step(at)
    const name = key(frame)
    frame.put(name, value(frame), at, lifetime(frame))
    return NEXT
  }
}

/** `ttl`: what follows the word; null without it. */
function compileLifetime(ttl: Expression | null, facts: Facts): (frame: Frame) => Lifetime {
  if (ttl === null) return () => null
  if (isKeep(ttl) && !facts.variables.has('keep')) return () => 'keep'
  const { at } = ttl
  const evaluate = compileExpression(ttl, facts)
  return (frame) => ttlOf(evaluate(frame), at)
}

function compileDeleteAll(scan: Scan, facts: Facts): Perform {
  const { at } = scan
  const range = compileRange(scan, (part) => {
    const evaluate = compileExpression(part, facts)
    if (part === scan.limit) return evaluate
    const role = part === scan.prefix ? 'the prefix of delete scan' : 'a bound of delete scan'
    return (frame) => {
      const joins = frame.nullJoins?.begin()
      const operand = evaluate(frame)
      joins?.check(role, part.at)
      return operand
    }
  })
  return (frame) => {
    frame.step(at)
    const [keys, most] = range(frame)
    frame.deleteAll(keys, most, at)
    return NEXT
  }
}

function compileIf(statement: If, facts: Facts): Perform {
  const branches = statement.branches.map(({ condition, body, at }) => ({
    condition: compileBool(condition, facts, 'the condition of if'),
    perform: compileBlock(body, facts),
    at,
  }))
  const otherwise = compileBlock(statement.otherwise, facts)
  return (frame) => {
    for (const { condition, perform, at } of branches) {
      frame.step(at)
      if (condition(frame)) return perform(frame)
    }
    return otherwise(frame)
  }
}

function compileFor({ names, each, body, at }: For, facts: Facts): Perform {
  const items = compileExpression(each, facts)
  const assign = names.length === 1 ? assignOne(names, facts) : assignTwo(names, facts, each.at)
  const perform = compileBlock(body, facts)
  const slots = names.map((name) => slotOf(name, facts))
  return (frame) => {
    frame.step(at)
    const joins = frame.nullJoins?.begin()
    const all = itemsOf(opened(items(frame)), names.length, each.at)
    const isAffected = joins?.isAffected === true
    let index = 0
    for (const item of all) {
      frame.step(at)
      assign(frame, item, index)
      if (joins !== undefined) for (const slot of slots) joins.assigned(slot, isAffected)
      index += 1
      const flow = perform(frame)
      if (flow === BREAK) break
      if (flow === END) return END
    }
    return NEXT
  }
}

/** What a loop with this number of names iterates over. Values are immutable, so the loop body cannot change it. */
function itemsOf(value: Opened, names: number, at: number): Iterable<Value> {
  if (isList(value)) return value
  if (isMap(value)) return names === 1 ? value.keys() : value
  const advice = value === null ? '; write a ?? [] where a may be absent' : ''
  throw new TokenError('type_error', `for goes over a list or a map, not ${typeName(value)}${advice}`, at)
}

type Assign = (frame: Frame, item: Value, index: number) => void

function assignOne([name]: readonly [string], facts: Facts): Assign {
  const slot = slotOf(name, facts)
  return (frame, item) => {
    frame.variables[slot] = item
  }
}

function assignTwo([first, second]: readonly [string, string], facts: Facts, at: number): Assign {
  const [firstSlot, secondSlot] = [slotOf(first, facts), slotOf(second, facts)]
  return (frame, pair, index) => {
    const item = opened(pair)
    if (!isList(item) || item.length !== 2) {
      const found = `element ${index} is ${isList(item) ? `a list of ${item.length}` : typeName(item)}`
      throw new TokenError('type_error', `for with two names goes over a map, or lists of two elements; ${found}`, at)
    }
    frame.variables[firstSlot] = item[0] ?? null
    frame.variables[secondSlot] = item[1] ?? null
  }
}
