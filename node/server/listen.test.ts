import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import { FakeDns, randomHosts } from '../../proto/testing/names.ts'
import { NodeServer } from '../connections/index.ts'
import { listen } from './listen.ts'

let names: FakeDns
let forget: () => void

beforeEach(() => {
  names = new FakeDns()
  forget = names.install()
})

afterEach(() => {
  vi.useRealTimers()
  forget()
  names.close()
})

it('a server waits for its host name to resolve before listening', async () => {
  const [host = ''] = randomHosts(1)
  const server = new NodeServer()
  const listening = listen(server, 'late:0')
  await new Promise(setImmediate)
  names.set('late', host)
  expect(await listening).toBeGreaterThan(0)
  server.forceShutdown()
})

it('a server gives up on a host name that never resolves', async () => {
  vi.useFakeTimers({ toFake: ['performance'] })
  const listening = listen(new NodeServer(), 'nobody:1')
  vi.advanceTimersByTime(5_000)
  await expect(listening).rejects.toThrow('cannot listen on nobody:1: unknown host.')
})
