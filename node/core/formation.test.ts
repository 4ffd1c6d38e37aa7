import { describe, expect, it } from 'vitest'
import { Formation, type FormStep } from './formation.ts'
import type { Config } from './types.ts'

const ADDRESSES = ['a:1', 'b:1', 'c:1']
const hash = (text: string) => `h(${text})`
const node = (id: string, address: string, pledge: Config | null = null, addresses = ADDRESSES) =>
  new Formation(id.padStart(16, '0'), address, addresses, pledge, hash)

function configOf(step: FormStep): Config {
  if (step.type !== 'pledge' && step.type !== 'formed') throw new Error(`no config in ${JSON.stringify(step)}`)
  return step.config
}

describe('formation', () => {
  it('pledges once all ids are known, and forms the cluster once all pledges match', () => {
    const a = node('1', 'a:1')
    const b = node('2', 'b:1')
    const c = node('3', 'c:1')
    expect(a.receive(b.announcement)).toEqual({ type: 'wait' })
    const pledge = configOf(a.receive(c.announcement))
    expect(pledge.members.map(({ address }) => address)).toEqual(ADDRESSES)
    expect(a.pledged(pledge)).toEqual({ type: 'wait' })
    b.receive(a.announcement)
    b.pledged(configOf(b.receive(c.announcement)))
    expect(a.receive(b.announcement)).toEqual({ type: 'wait' })
    c.receive(a.announcement)
    c.pledged(configOf(c.receive(b.announcement)))
    expect(a.receive(c.announcement)).toEqual({ type: 'formed', config: pledge })
    // Once one node knows that the cluster is formed, the other nodes can learn this from its announcement.
    expect(b.receive({ ...a.announcement, formed: pledge })).toEqual({ type: 'formed', config: pledge })
  })

  it('forms a single-node cluster without waiting', () => {
    const a = node('1', 'a:1', null, ['a:1'])
    const pledge = configOf(a.begin())
    expect(a.pledged(pledge)).toEqual({ type: 'formed', config: pledge })
  })

  it('resumes with its existing pledge after a restart', () => {
    const a = node('1', 'a:1')
    const b = node('2', 'b:1')
    const c = node('3', 'c:1')
    a.receive(b.announcement)
    const pledge = configOf(a.receive(c.announcement))
    const again = node('1', 'a:1', pledge)
    b.pledged(pledge)
    c.pledged(pledge)
    expect(again.receive(b.announcement)).toEqual({ type: 'wait' })
    expect(again.receive(c.announcement)).toEqual({ type: 'formed', config: pledge })
  })

  it('reports both address lists when they differ', () => {
    const step = node('1', 'a:1').receive(node('2', 'b:1', null, ['a:1', 'b:1']).announcement)
    expect(step).toMatchObject({ type: 'trouble' })
    expect(JSON.stringify(step)).toMatch(/a:1 b:1, but this node with a:1 b:1 c:1/)
  })

  it('reports an error instead of pledging again if a member loses its data during bootstrap', () => {
    const a = node('1', 'a:1')
    const b = node('2', 'b:1')
    const c = node('3', 'c:1')
    a.receive(b.announcement)
    a.pledged(configOf(a.receive(c.announcement)))
    expect(a.receive(node('9', 'c:1').announcement)).toMatchObject({ type: 'trouble' })
  })

  it('reports an error when two nodes have pledged to form different clusters', () => {
    const a = node('1', 'a:1')
    const b = node('2', 'b:1')
    a.receive(b.announcement)
    a.pledged(configOf(a.receive(node('3', 'c:1').announcement)))
    const other: Config = { cluster: 'other', version: 1, members: [] }
    expect(a.receive({ ...b.announcement, pledge: other })).toMatchObject({ type: 'trouble' })
  })

  it('keeps a node with an empty directory out of a formed cluster until it is added', () => {
    const formed: Config = { cluster: 'x', version: 1, members: [{ id: '000000000000000a', address: 'a:1' }] }
    const step = node('1', 'a:1').receive({ ...node('2', 'b:1').announcement, formed })
    expect(step).toMatchObject({ type: 'outside', config: formed })
    expect(JSON.stringify(step)).toContain('already a member of the cluster, as node 000000000000000a')
    const add = { id: '1'.padStart(16, '0'), address: 'a:1' }
    const adding: Config = { ...formed, version: 2, change: { add, remove: null, timeMs: 0 } }
    expect(node('1', 'a:1').receive({ ...node('2', 'b:1').announcement, formed: adding })).toEqual({
      type: 'formed',
      config: adding,
    })
  })
})
