import { once } from 'node:events'
import type { Socket } from 'node:net'
import { expect, it, onTestFinished } from 'vitest'
import { startWithFrontends } from '../support/frontends.ts'
import { rounds } from '../support/rounds.ts'
import { LARGE, open, start } from './stream-clients.ts'

it('counts tokens with streams separately, keeps their results apart, and ends a revoked stream', async () => {
  const { http: app, stop } = await startWithFrontends({}, 1_000)
  onTestFinished(stop)
  const base = `${await app.listen({ host: '127.0.0.1', port: 0 })}/v1`
  const add = async (payload: object, token?: string) => {
    const headers = token ? { authorization: `Bearer ${token}` } : {}
    return (await app.inject({ method: 'POST', url: '/v1/tokens', payload, headers })).json().secret as string
  }
  const ops = await add({ name: 'ops', admin: true })
  const body = { program: 'return [caller(), get "k"];' }
  const streams = []
  // The long form exceeds the limit for tokens without streams.
  for (let n = 0; n < rounds(110, 3); n += 1)
    streams.push(await open(`${base}/live`, body, await add({ name: `t${n}`, read: ['k'] }, ops)))
  const write = { program: 'put "k" $v;', parameters: { v: 'v'.repeat(1_000) } }
  expect((await open(`${base}/run`, write, ops)).status).toBe(200)
  for (const [n, stream] of streams.entries()) await stream.receives(`["t${n}","vvv`)
  expect((await open(`${base}/live`, body, await add({ name: 'other', read: ['l'] }, ops))).status).toBe(403)
  const watch = await open(`${base}/watch?prefix=k`, undefined, await add({ name: 'watcher', read: ['k'] }, ops))
  for (const name of ['t0', 'watcher'])
    await app.inject({ method: 'DELETE', url: `/v1/tokens/${name}`, headers: { authorization: `Bearer ${ops}` } })
  for (const revoked of [streams[0]!, watch]) await revoked.receives('event: problem\ndata: {"status":401')
})

it.each(['live', 'watch'])(
  'disconnects a stalled %s stream at the memory limit, and keeps the others',
  async (kind) => {
    const { app, base, put, live } = await start({ streamBytesMax: 1_500_000 })
    const accepted = once(app.server, 'connection') as Promise<[Socket]>
    const stalled = await (kind === 'live' ? live() : open(`${base}/watch`))
    stalled.response.pause()
    const [socket] = await accepted
    const other = await live('return get "other";')
    for (let n = 0; n < 100 && !socket.destroyed; n += 1) await put('k', LARGE + n)
    expect(socket.destroyed).toBe(true)
    await put('other', 'new')
    await other.receives('new')
  },
)

it('counts the arguments of a stream, but not the data that it has sent', async () => {
  const { base, put, live } = await start({ streamBytesMax: 2_500_000 })
  await put('k', LARGE)
  const idle = [await open(`${base}/watch?after=0`)]
  await idle[0]!.receives('"reset":true')
  idle.push(await live())
  await idle[1]!.receives('x"}')
  const heavy = () =>
    open(`${base}/live`, { program: 'return [$s == "", (get "k") == "new"];', parameters: { s: LARGE } })
  const kept = [await heavy(), await heavy()]
  await (await heavy()).receives('"code":"overloaded"')
  await put('k', 'new')
  for (const client of idle) await client.receives('new')
  for (const client of kept) await client.receives('[false,true]')
})
