import { expect, test } from 'vitest'
import type { Request, Response } from '../requests.ts'
import { LoneCluster } from '../testing/lone-cluster.ts'
import { ForwardedRequests } from './forwarded-requests.ts'

const fail = (error: unknown) => {
  throw error
}

function requestOf(session: string, number: number, kind: 'program' | 'open' | 'outcome' = 'program'): Request {
  const kinds = {
    program: { type: 'program', text: 'append a x', parameters: new Map() },
    open: { type: 'open' },
    outcome: { type: 'outcome', number },
  } as const
  return { session, number, acked: 1, deadlineMs: 1_000, kind: kinds[kind] }
}

test('a forwarded request is answered exactly once, when the decree with its result is learned', () => {
  // `other` plays the leader. `forwarded` reads the leader's store directly, so the test needs no replication.
  const other = new LoneCluster().lead()
  const session = other.openSession()
  const answers: Response[] = []
  const forwarded = new ForwardedRequests(other.view, fail)
  forwarded.expect(requestOf(session, 1), (response) => answers.push(response))
  forwarded.expect(requestOf(session, 2), (response) => answers.push(response))
  const { responses } = other.run(session, 1, 'append a x')
  forwarded.learned()
  expect(answers).toEqual([])
  other.decree()
  forwarded.learned()
  forwarded.learned()
  expect(answers).toEqual(responses)
  expect(answers).toMatchObject([{ type: 'committed', revision: 2 }])
})

test('cancelled waits and outcome queries get no response', () => {
  const other = new LoneCluster().lead()
  const session = other.openSession()
  const responses: Response[] = []
  const forwarded = new ForwardedRequests(other.view, fail)
  const release = forwarded.expect(requestOf(session, 1), (response) => responses.push(response))
  forwarded.expect(requestOf(session, 1, 'outcome'), (response) => responses.push(response))
  release()
  other.run(session, 1, 'append a x')
  other.decree()
  forwarded.learned()
  expect(responses).toEqual([])
})

test('an error from one response callback is reported and does not affect the others', () => {
  const other = new LoneCluster().lead()
  const session = other.openSession()
  const responses: Response[] = []
  const errors: unknown[] = []
  const forwarded = new ForwardedRequests(other.view, (error) => errors.push(error))
  forwarded.expect(requestOf(session, 1), () => fail('gone'))
  forwarded.expect(requestOf(session, 1), (response) => responses.push(response))
  other.run(session, 1, 'append a x')
  other.decree()
  forwarded.learned()
  expect(errors).toEqual(['gone'])
  expect(responses).toHaveLength(1)
})

test('requests with caller-chosen ids are left to the leader, because the id may have been reused', () => {
  const other = new LoneCluster().lead()
  other.run('l1', 1, 'append a x')
  other.decree()
  const responses: Response[] = []
  const forwarded = new ForwardedRequests(other.view, fail)
  forwarded.expect(requestOf('l1', 1), (response) => responses.push(response))
  other.run('l2', 1, 'append a y')
  other.decree()
  forwarded.learned()
  expect(responses).toEqual([])
})
