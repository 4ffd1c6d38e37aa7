import { expect, it } from 'vitest'
import type { Config } from '../core/index.ts'
import { openMemoryStore } from '../store/index.ts'
import { Founding } from './founding.ts'

const { restored } = await openMemoryStore()
const members = ['a', 'b', 'c'].map((id) => ({ id, address: `${id}:1` }))
const CONFIG: Config = { cluster: 'c0ffee', version: 1, members }
const addresses = members.map(({ address }) => address)

/** Creates a node with an empty disk at member `a`'s address, and captures its log output. */
function newcomer(joins: boolean) {
  const logged: string[] = []
  const contacted: string[] = []
  const log = { debug: () => undefined, info: () => undefined, error: () => undefined }
  const founding = new Founding(
    {
      id: 'new',
      address: 'a:1',
      addresses,
      restored,
      hash: () => 'c0ffee',
      joins,
      log: { ...log, warn: (_, why) => logged.push(why) },
    },
    {
      send: () => undefined,
      write: (_, durable) => durable(),
      formed: () => logged.push('formed'),
      outside: (_, { address }) => contacted.push(address),
    },
  )
  founding.begin()
  const receive = (formed: Config | null) =>
    founding.receive({ to: 'new', from: 'b', address: 'b:1', addresses, pledge: null, formed, joins: false })
  const wait = (asks: number) => {
    for (let ask = 0; ask < asks; ask += 1) founding.announce()
  }
  return { logged, contacted, receive, wait }
}

it('a node logs the peers it is waiting for after ten seconds, and again when that list changes', () => {
  const { logged, receive, wait } = newcomer(false)
  wait(99)
  expect(logged).toEqual([])
  wait(200)
  expect(logged).toEqual([expect.stringMatching(/^there is no cluster yet: this node is waiting for b:1, c:1\./)])
  receive(null)
  wait(100)
  expect(logged.slice(1)).toEqual([expect.stringMatching(/this node is waiting for c:1\./)])
})

it('a joining node warns once that the cluster has not admitted it', () => {
  const { logged, receive, wait } = newcomer(true)
  wait(90)
  receive(CONFIG)
  wait(99)
  expect(logged).toEqual([])
  wait(200)
  expect(logged).toEqual([
    expect.stringMatching(/^the cluster of a:1, b:1, c:1 has not admitted this node yet\. A majority/),
  ])
  receive({ ...CONFIG, members: [...members, { id: 'new', address: 'a:1' }] })
  expect(logged.slice(1)).toEqual(['formed'])
})

it('a node without --join warns immediately that it is not part of the cluster', () => {
  const { logged, contacted, receive, wait } = newcomer(false)
  receive(CONFIG)
  wait(200)
  // The node redirects its clients to `b:1`, the member that sent the configuration.
  expect(contacted).toEqual(['b:1'])
  expect(logged).toEqual([expect.stringMatching(/^this node has no data, but a:1 is already a member/)])
})
