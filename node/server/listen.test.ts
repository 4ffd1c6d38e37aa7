import { afterEach, beforeEach, expect, it } from 'vitest'
import { drawHosts, Names } from '../../proto/testing/names.ts'
import { NodeServer } from '../connections/index.ts'
import { listen } from './listen.ts'

const POLICY = { clientsMax: 1, onFull: () => {}, protection: null }

let names: Names
let forget: () => void

beforeEach(() => {
  names = new Names()
  forget = names.hear()
})

afterEach(() => {
  forget()
  names.close()
})

it('a server listens at a name that gets known a moment later', async () => {
  const [host = ''] = drawHosts(1)
  const server = new NodeServer()
  const listening = listen(server, 'late:0', POLICY)
  await new Promise(setImmediate)
  names.set('late', host)
  expect(await listening).toBeGreaterThan(0)
  server.forceShutdown()
})

it('a server does not wait for ever for a name that nobody knows', async () => {
  await expect(listen(new NodeServer(), 'nobody:1', POLICY)).rejects.toThrow(
    'Cannot listen on nobody:1: no host of this name is known.',
  )
})
