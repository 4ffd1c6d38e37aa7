import { expect, onTestFinished, test } from 'vitest'
import { ForwardFrame } from '../../proto/gen/decree/v1/peer.ts'
import { callerWith } from '../access/index.ts'
import { claimedSession, failed, ID_REUSED, type Response } from '../exec/requests.ts'
import { createTestLeader } from '../exec/testing/lead.ts'
import { decodeForwarded, encodeForwarded } from '../forward/codec.ts'
import { submitWithClaim } from './claim.ts'
import { kindOfText } from './program-text.ts'

test.each([
  ['old', 'new'],
  ['new', 'old'],
  ['new', 'new'],
])('a request with an id runs once if the leader is first %s and then %s', async (first, second) => {
  const leader = await createTestLeader()
  onTestFinished(() => leader.close())
  const send = async (version: string, fingerprint: string) => {
    const claim = { id: 'id', fingerprint }
    const kind = kindOfText('put "n" (get "n" ?? 0) + 1;', new Map())
    const request = {
      session: claimedSession(claim),
      number: 1,
      acked: 0,
      deadlineMs: 1_000,
      caller: callerWith('token'),
      kind,
      claim,
    }
    const responses: Response[] = []
    submitWithClaim(
      request,
      claim,
      (response) => responses.push(response),
      (sent, respond) => {
        const forwarded = ForwardFrame.decode(encodeForwarded(1, sent, 0, null)).requests[0]!
        if (version === 'old' && forwarded.request?.kind?.$case !== 'program')
          respond(failed('protocol_error', 'unknown type'))
        else leader.executor.submit(decodeForwarded(forwarded, 0), respond, 0)
      },
    )
    await leader.decree()
    if (version === 'old') await leader.decree()
    return responses
  }
  const original = await send(first, 'one')
  expect(original).toMatchObject([{ type: 'committed' }])
  expect(await send(second, 'one')).toEqual(original)
  expect(await send(second, 'another')).toEqual([ID_REUSED])
  expect(leader.view.get('n')?.value).toBe(1n)
})

test('a request that is rejected because storage is full records no claim', async () => {
  const leader = await createTestLeader()
  onTestFinished(() => leader.close())
  leader.executor.shortage = 'the disk is full'
  const claim = { id: 'id', fingerprint: 'one' }
  const kind = kindOfText('put "a" 1;', new Map())
  const responses: Response[] = []
  const request = { session: claimedSession(claim), number: 1, acked: 0, deadlineMs: 1_000, kind, claim }
  leader.executor.submit(request, (response) => responses.push(response), 0)
  await leader.decree()
  expect(responses).toMatchObject([{ code: 'overloaded' }])
  expect(leader.view.rowCounts.sessions).toBe(0)
})
