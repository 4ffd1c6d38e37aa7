import type { Assignment, Block, EndStatement, Expression, For, If, Put, Scan, Statement, Try } from '../ast.ts'
import { TokenError } from '../errors.ts'
import { calledIndex } from '../indexes/definition.ts'
import { costs } from '../limits.ts'
import type { Frame } from '../runtime/frame.ts'
import { isKeep, type Lifetime, ttlOf } from '../runtime/ttl.ts'
import { assignedNames } from '../walk.ts'
import { compileAssignment } from './assignment.ts'
import { ABORTED, compileResult } from './calls.ts'
import { checkedValue, mayBeDeclared } from './declared-keys.ts'
import type { Scope } from './evaluate.ts'
import { compileBool, compileExpression, compileKey, slotOf } from './expressions.ts'
import { isInPlaceUpdate } from './in-place.ts'
import { compileIndexRange } from './index-reads.ts'
import { compileItems, compileLoopNames } from './loops.ts'
import { compileIndexDeletion } from './page.ts'
import { compileRange } from './scan.ts'

/**
 * Executes compiled statements in a frame. The return value indicates where to continue. Run-time errors are thrown as
 * TokenErrors.
 */
export type Perform = (frame: Frame) => Flow

/** What happens after a statement: run the next one, `break`, `continue`, or return to the caller. */
type Flow = typeof NEXT | typeof BREAK | typeof CONTINUE | typeof END
export const NEXT = 0
export const BREAK = 1
export const CONTINUE = 2
export const END = 3

/**
 * Compiles a checked syntax tree into closures, which run about ten times faster than a tree-walking interpreter.
 * Literal values are not compiled in: the closures read them from the frame at run time.
 */
export function compileBlock(block: Block, scope: Scope): Perform {
  const statements = block.map((statement) => compileStatement(statement, scope))
  return (frame) => {
    for (const perform of statements) {
      const flow = perform(frame)
      if (flow !== NEXT) return flow
    }
    return NEXT
  }
}

function compileStatement(statement: Statement, scope: Scope): Perform {
  const { at } = statement
  switch (statement.type) {
    case 'getStatement':
    case 'callStatement':
    case 'assignment': {
      const act =
        statement.type === 'assignment'
          ? compileTrackedAssignment(statement, scope)
          : compileExpression(statement.type === 'getStatement' ? statement.get : statement.call, scope)
      return (frame) => {
        frame.step(at)
        act(frame)
        return NEXT
      }
    }
    case 'put':
      return compilePut(statement, scope)
    case 'delete': {
      if (statement.key.type === 'scan') return compileDeleteScan(statement.key, scope)
      const key = compileKey(statement.key, scope)
      return (frame) => {
        frame.step(at)
        frame.transaction.put(key(frame), null, at)
        return NEXT
      }
    }
    case 'if':
      return compileIf(statement, scope)
    case 'for':
      return compileFor(statement, scope)
    case 'try':
      return compileTry(statement, scope)
    case 'break':
    case 'continue': {
      const flow = statement.type === 'break' ? BREAK : CONTINUE
      return (frame) => {
        frame.step(at)
        return flow
      }
    }
    case 'return':
    case 'abort':
      return compileReturnOrAbort(statement, scope)
    default:
      return statement satisfies never
  }
}

function compileReturnOrAbort({ type, value, at }: EndStatement, scope: Scope): Perform {
  const evaluate = value === null ? () => null : compileExpression(value, scope)
  if (type === 'return' && scope.declaration !== undefined) {
    const result = compileResult(evaluate, scope.declaration, at)
    return (frame) => {
      frame.step(at)
      frame.value = result(frame)
      return END
    }
  }
  return (frame) => {
    frame.step(at)
    frame.nullJoins?.begin()
    frame.end(evaluate(frame), type === 'abort', at)
    if (frame.isStrict) throw ABORTED
    return END
  }
}

/**
 * Compiles an assignment, with a safeguard for programs that use `delete scan`.
 *
 * If `id` is null, `p = "tenant/" + id` yields `"tenant/"`, and deleting that prefix would delete every tenant. The
 * assignment therefore flags `p`, so that `delete scan` can reject it (see `NullJoins`).
 */
function compileTrackedAssignment(assignment: Assignment, scope: Scope): (frame: Frame) => void {
  const assign = compileAssignment(assignment, scope)
  if (!scope.deletesRanges) return assign
  const slot = slotOf(assignment.name, scope)
  const keepsOld = assignment.operator !== '=' || isInPlaceUpdate(assignment)
  return (frame) => {
    const joins = frame.nullJoins?.begin()
    if (keepsOld) joins?.recordRead(slot)
    assign(frame)
    joins?.recordAssignment(slot, joins.isAffected)
  }
}

function compilePut(put: Put, scope: Scope): Perform {
  const { at } = put
  const key = compileKey(put.key, scope)
  const value = compileExpression(put.value, scope)
  const lifetime = compileLifetime(put.ttl, scope)
  const isChecked = mayBeDeclared(put.key, scope)
  return (frame) => {
    frame.step(at)
    const name = key(frame)
    const written = value(frame)
    if (written === null && frame.isStrict)
      throw new TokenError('type_error', 'cannot put null; use delete to remove a key', at)
    frame.transaction.put(name, isChecked ? checkedValue(name, written, frame, at) : written, at, lifetime(frame))
    return NEXT
  }
}

/** Compiles the optional `ttl` clause of a `put`. */
function compileLifetime(ttl: Expression | null, scope: Scope): (frame: Frame) => Lifetime {
  if (ttl === null) return () => null
  if (isKeep(ttl) && !scope.variables.has('keep')) return () => 'keep'
  const { at } = ttl
  const evaluate = compileExpression(ttl, scope)
  return (frame) => ttlOf(evaluate(frame), at)
}

function compileDeleteScan(scan: Scan, scope: Scope): Perform {
  const { at } = scan
  const index = calledIndex(scan.prefix, scope)
  if (index !== undefined) {
    const compile = (part: Expression) => compileExpression(part, scope)
    const perform = compileIndexDeletion(scan, compileIndexRange(scan, index, compile, scope, true), compile)
    return (frame) => {
      perform(frame)
      return NEXT
    }
  }
  const range = compileRange(scan, (part) => {
    const evaluate = compileExpression(part, scope)
    if (part === scan.limit) return evaluate
    const role = part === scan.prefix ? 'the prefix of delete scan' : 'a bound of delete scan'
    return (frame) => {
      const joins = frame.nullJoins?.begin()
      const operand = evaluate(frame)
      joins?.check(role, part.at)
      if (operand === null && part !== scan.prefix) {
        if (frame.isStrict) throw new TokenError('invalid_key', `${role} must be a string, not null`, part.at)
        frame.notes.add(part.at, 'this bound is null, so it does not limit what delete scan deletes')
      }
      return operand
    }
  })
  return (frame) => {
    frame.step(at)
    const [keys, most] = range(frame)
    frame.transaction.deleteAll(keys, most, at)
    return NEXT
  }
}

function compileIf(statement: If, scope: Scope): Perform {
  const branches = statement.branches.map(({ condition, body, at }) => ({
    condition: compileBool(condition, scope, 'the condition of if'),
    perform: compileBlock(body, scope),
    at,
  }))
  const otherwise = compileBlock(statement.otherwise, scope)
  return (frame) => {
    for (const { condition, perform, at } of branches) {
      frame.step(at)
      if (condition(frame)) return perform(frame)
    }
    return otherwise(frame)
  }
}

function compileTry({ body, name, handler, at }: Try, scope: Scope): Perform {
  const perform = compileBlock(body, scope)
  const handle = compileBlock(handler, scope)
  const slots = Array.from(assignedNames(body), (assigned) => slotOf(assigned, scope))
  const reasonSlot = slotOf(name, scope)
  /** Returns undefined if the body aborts. */
  const attempt = (frame: Frame): Flow | undefined => {
    try {
      const flow = perform(frame)
      return frame.hasAborted ? undefined : flow
    } catch (error) {
      if (error !== ABORTED) throw error
      return undefined
    }
  }
  return (frame) => {
    frame.step(at, costs.step * (1 + slots.length))
    const { variables, owned, nullJoins } = frame
    const saved = slots.map((slot) => ({ slot, value: variables[slot], isAffected: nullJoins?.has(slot) === true }))
    // A saved value must not be updated in place.
    for (const slot of slots) if (owned[slot] !== undefined) owned[slot] = undefined
    const flow = frame.transaction.withSavepoint(() => attempt(frame))
    if (flow !== undefined) return flow
    // An abort in a called program leaves that program's variables in the frame.
    frame.variables = variables
    frame.owned = owned
    for (const { slot, value, isAffected } of saved) {
      variables[slot] = value
      nullJoins?.recordAssignment(slot, isAffected)
    }
    variables[reasonSlot] = frame.catchAbort(at)
    nullJoins?.recordAssignment(reasonSlot, nullJoins.isAffected)
    return handle(frame)
  }
}

function compileFor({ names, each, body, at }: For, scope: Scope): Perform {
  const items = compileItems({ names, each }, (part) => compileExpression(part, scope), scope)
  const perform = compileBlock(body, scope)
  const slots = names.map((name) => slotOf(name, scope))
  const assign = compileLoopNames(slots, each.at)
  return (frame) => {
    frame.step(at)
    const joins = frame.nullJoins?.begin()
    const all = items(frame)
    const isAffected = joins?.isAffected === true
    let index = 0
    for (const item of all) {
      frame.step(at)
      assign(frame, item, index)
      if (joins !== undefined) for (const slot of slots) joins.recordAssignment(slot, isAffected)
      index += 1
      const flow = perform(frame)
      if (flow === BREAK) break
      if (flow === END) return END
    }
    return NEXT
  }
}
