import { expect, test } from 'vitest'
import { DecreeError } from '../../errors.ts'
import type { WholeBatch } from '../../watch/parts.ts'
import { eventsOf } from './events.ts'

const HEARTBEAT_MS = 20

function batch(revision: number, ...keys: string[]): WholeBatch {
  const changes = keys.map((key) => ({
    key,
    revision,
    version: 0,
    value: undefined,
    expiresMs: 0,
    created: 0,
    owner: '',
  }))
  return { revision, changes, merged: false, reset: false, bytes: 0 }
}

/** Returns the event-stream text for a watch that produces these batches and errors in order. */
async function textOf(...steps: readonly (WholeBatch | Error | undefined)[]): Promise<string> {
  const left = [...steps]
  const next = async () => {
    const step = left.shift()
    if (step instanceof Error) throw step
    return step
  }
  const first = next()
  first.catch(() => undefined)
  let text = ''
  for await (const chunk of eventsOf(first, next, HEARTBEAT_MS)) text += chunk
  return text
}

const changed = (revision: number) =>
  `id: ${revision}\ndata: {"revision":${revision},"changes":[{"key":"a","value":null,"version":0,"revision":${revision}}],"merged":false,"reset":false}\n\n`

test('an empty first batch sends only the starting revision', async () => {
  expect(await textOf(batch(7), batch(8, 'a'), undefined)).toBe(`:\n\nid: 7\n\n${changed(8)}`)
  expect(await textOf(batch(8, 'a'), undefined)).toBe(`:\n\n${changed(8)}`)
})

test('an error is sent as the last event, unless the client has disconnected', async () => {
  const text = await textOf(
    batch(8, 'a'),
    new DecreeError('not_allowed', 'the access token is not valid: it was revoked', { subject: 'token' }),
  )
  const [, data = ''] = /^:\n\nid: 8\n.*\n\nevent: problem\ndata: (.*)\n\n$/.exec(text) ?? []
  expect(JSON.parse(data)).toMatchObject({ status: 401, code: 'not_allowed' })
  expect(await textOf(new DecreeError('cancelled', 'the watch was cancelled'))).toBe(':\n\n')
})

test('heartbeats are sent while the watch is idle, but only while the client is reading', async () => {
  let resolve = (_batch: WholeBatch | undefined) => {}
  const next = () =>
    new Promise<WholeBatch | undefined>((taken) => {
      resolve = taken
    })
  const events = eventsOf(next(), next, HEARTBEAT_MS)
  for (let n = 0; n < 3; n += 1) expect(await events.next()).toMatchObject({ value: ':\n\n' })
  resolve(batch(8, 'a'))
  expect(await events.next()).toMatchObject({ value: changed(8) })
  await events.return(undefined)
})
