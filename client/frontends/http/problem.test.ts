import { expect, it } from 'vitest'
import { DecreeError, type ErrorCode } from '../../errors.ts'
import { problemOf, problemOfRetry } from './problem.ts'

const outcomeOf = (code: ErrorCode) => problemOfRetry(problemOf(new DecreeError(code, 'why'))).outcome

it('reports an unknown outcome for a retry unless the cluster has checked for an earlier result', () => {
  expect(['timeout', 'overloaded', 'unreachable', 'closed'].map((code) => outcomeOf(code as ErrorCode))).toEqual(
    Array.from({ length: 4 }, () => 'unknown'),
  )
  // If an earlier attempt had committed, the cluster would have returned that attempt's result instead of these errors.
  // So we know that the request had no effect.
  expect(['type_error', 'limit_exceeded', 'not_allowed'].map((code) => outcomeOf(code as ErrorCode))).toEqual(
    Array.from({ length: 3 }, () => 'none'),
  )
})
