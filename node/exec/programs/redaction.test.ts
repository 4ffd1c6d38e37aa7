import { expect, test } from 'vitest'
import { failed } from '../requests.ts'
import { type RedactedFailure, Redactor } from './redaction.ts'

test('a flood of identical failures shares one log id, but different or later failures are still logged', () => {
  const redactor = new Redactor()
  const logged: RedactedFailure[] = []
  const fail = (program: string, nowMs: number) =>
    redactor.redact(failed('type_error', 'secret'), program, nowMs, {
      uuid: () => `id-${logged.length + 1}`,
      logRedacted: (failure) => void logged.push(failure),
    })
  for (let count = 0; count < 100; count++) fail('bank.pay', 0)
  expect(fail('bank.pay', 0)).toMatchObject({ message: expect.stringMatching(/similar failure under the id id-20$/) })
  fail('bank.open', 0)
  fail('bank.pay', 1_000)
  expect(logged.slice(20).map(({ program }) => program)).toEqual(['bank.open', 'bank.pay'])
})

test('at most 100 distinct failures are logged in a second, and the others get no id', () => {
  const redactor = new Redactor()
  const logged: RedactedFailure[] = []
  const context = { uuid: () => 'id', logRedacted: (failure: RedactedFailure) => void logged.push(failure) }
  const results = Array.from({ length: 1_000 }, (_, n) =>
    redactor.redact(failed('overflow', 'secret'), `m.p${n}`, 0, context),
  )
  expect(logged).toHaveLength(100)
  expect(results[100]).toEqual(
    failed('overflow', 'm.p100 failed; too many calls are failing for the server to log the details'),
  )
})
