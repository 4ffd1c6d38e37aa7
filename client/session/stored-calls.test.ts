import { afterEach, expect, test, vi } from 'vitest'
import { connect } from '../connect.ts'
import { closeAll, failure, join, serve } from '../testing/connections.ts'
import {
  type Behaviour,
  committed,
  defaultBehaviour,
  failed,
  programs,
  type ReceivedRequest,
  SESSION,
  text,
} from '../testing/fake-server.ts'
import { encodeValue } from '../value.ts'

afterEach(closeAll)

const textOf = ({ kind }: ReceivedRequest['request']) => (kind?.$case === 'program' ? kind.value.text : '')

/** Simulates a server on which no stored program is read-only. The server rejects every call marked `readonly`. */
function withWriters(behave: Behaviour): Behaviour {
  return programs((received) =>
    textOf(received.request).startsWith('readonly ')
      ? received.reply(failed('protocol_error', 'it can write'))
      : behave(received),
  )
}

/** Simulates a server that commits a write, drops the response, and then rejects the retry with `code`. */
function failingRetry(code: string): Behaviour {
  let copies = 0
  return withWriters(({ request, reply, hangUp }) => {
    if (request.kind?.$case === 'outcome') reply(committed({}, text('done')))
    else if (copies++ === 0) hangUp()
    else reply(failed(code, 'rejected'))
  })
}

test('a read-only program is called without a session, and undefined arguments are omitted', async () => {
  const server = await serve()
  await (await join(server)).call('bank.balance', { name: 'ann', currency: undefined })
  expect(server.programs).toMatchObject([
    { kind: { value: { text: 'readonly call bank.balance', parameters: [{ name: 'name' }] } } },
  ])
  expect(server.opened).toBe(0)
})

test('a program that can write is called in a session, and tried as a read only once', async () => {
  const server = await serve(withWriters(defaultBehaviour))
  const db = await join(server)
  await db.call('bank.pay')
  await db.call('bank.pay')
  expect(server.programs.map(textOf)).toEqual(['readonly call bank.pay', 'write call bank.pay', 'write call bank.pay'])
  expect(server.frames.at(-1)?.session).toBe(SESSION)
})

test.each(['', 'pay', 'bank.pay;', 'bank.pay // x', 'a.b; delete "k"', `bank.${'x'.repeat(65)}`, null, 7])(
  'the invalid name %j is not sent',
  async (name) => {
    const server = await serve()
    expect((await failure((await join(server)).call(name as string))).code).toBe('invalid_argument')
    expect(server.programs).toEqual([])
  },
)

test.each([
  ['call bank.pay', 'syntax_error'],
  ['put "k" true ? 1 : 2;', 'syntax_error'],
  ['put "k" sha256("a");', 'unknown_name'],
])('the outcome of %s is unknown if an older leader rejects its retry, and can be looked up', async (program, code) => {
  const db = await join(await serve(failingRetry(code)))
  const { outcome, requestId = '' } = await failure(db.run(program))
  expect(outcome).toBe('unknown')
  expect(await db.outcome(requestId)).toMatchObject({ status: 'committed', value: 'done' })
})

test.each(['type_error', 'unknown_program'])(
  'a recorded %s on a retry means that the call had no effect',
  async (code) => {
    const db = await join(await serve(failingRetry(code)))
    expect(await failure(db.call('bank.pay'))).toMatchObject({ code, outcome: 'none' })
  },
)

test('batched changes are not retried if the outcome of their write is unknown', async () => {
  const write = failingRetry('syntax_error')
  const absent = committed({}, encodeValue(0, 'the revision'))
  const db = await join(
    await serve((received) => (textOf(received.request).startsWith('get') ? received.reply(absent) : write(received))),
  )
  // The first call only keeps the key busy, so that the next two queue up and are sent as one batch.
  const first = db.change('k', () => null)
  const errors = await Promise.all([1, 2].map((value) => failure(db.change('k', () => value))))
  await first
  expect(errors.map(({ outcome }) => outcome)).toEqual(['unknown', 'unknown'])
})

test('a call continues if the token is replaced between its two requests', async () => {
  const held: ReceivedRequest[] = []
  const server = await serve(
    programs((received) => (held.length === 0 ? held.push(received) : withWriters(defaultBehaviour)(received))),
  )
  server.token = 'old'
  await using db = await connect({ servers: server.address, token: () => server.token ?? '' })
  const paying = db.call('bank.pay')
  await vi.waitUntil(() => held.length > 0, 10_000)
  server.token = 'new'
  await db.run('return 1;')
  withWriters(defaultBehaviour)(held[0]!)
  expect(await paying).toMatchObject({ status: 'committed' })
})
