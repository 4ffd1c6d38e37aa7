import { expect, it } from 'vitest'
import { DecreeError, type ErrorCode } from '../../errors.ts'
import { problemOf, problemOfRetry } from './problem.ts'

const outcomeOf = (code: ErrorCode) => problemOfRetry(problemOf(new DecreeError(code, 'why'))).outcome

it('reports an unknown outcome for a retry unless the cluster has checked for an earlier result', () => {
  expect(['timeout', 'overloaded', 'unreachable', 'closed'].map((code) => outcomeOf(code as ErrorCode))).toEqual(
    Array.from({ length: 4 }, () => 'unknown'),
  )
  // An earlier attempt would have failed with the same error, so neither attempt had any effect.
  expect(['type_error', 'limit_exceeded', 'not_allowed'].map((code) => outcomeOf(code as ErrorCode))).toEqual(
    Array.from({ length: 3 }, () => 'none'),
  )
})
