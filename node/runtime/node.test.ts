import { expect, it } from 'vitest'
import type { PeerEvents } from '../peer/index.ts'
import { createMemoryDisk, openMemoryStore } from '../store/index.ts'
import { Node } from './node.ts'

const ID = '0123456789abcdef'
const OURS = 'a:1'
const PEER = 'b:1'
const STRANGER = 'c:1'

it('warns about an unreachable member, but not about an unreachable non-member', async () => {
  const disk = createMemoryDisk()
  const before = await openMemoryStore(disk)
  const members = [
    { id: ID, address: OURS },
    { id: ID.replace('0', 'f'), address: PEER },
  ]
  await before.write([{ type: 'identity', id: ID }])
  await before.write([{ type: 'formed', config: { cluster: 'c', version: 1, members } }])
  await before.close()

  const warnings: unknown[] = []
  const silent = () => undefined
  const warn = (fields: object, message: string) => warnings.push({ ...fields, message })
  let events: PeerEvents | undefined
  const node = await Node.start({
    address: OURS,
    addresses: [OURS, PEER],
    store: await openMemoryStore(disk),
    peers: (_, listener) => {
      events = listener
      return { send: silent, close: async () => undefined }
    },
    log: { debug: silent, info: silent, warn, error: silent },
    onFatal: silent,
  })
  try {
    events?.unreachable(STRANGER)
    events?.unreachable(PEER)
    expect(warnings).toEqual([{ peer: PEER, message: 'lost a peer' }])
  } finally {
    await node.stop()
  }
})
