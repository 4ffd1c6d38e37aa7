import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import type { Core, Marks } from '../core/index.ts'
import type { RepairBody } from '../peer/index.ts'
import { openDiskStore, openMemoryStore, type Store } from '../store/index.ts'
import { decree, merge, type PatchParts, result } from '../store/testing/conformance.ts'
import { changeTable } from '../store/testing/damage.ts'
import { Repair } from './repair.ts'

type State = Core['state']

const LOG = { debug: () => undefined, info: () => undefined, warn: () => undefined, error: () => undefined }
const SLOTS = [1, 2, 3, 4, 5, 6]
const MEMBERS = ['a', 'b', 'c'].map((id) => ({ id, address: `${id}:1` }))

/** Each slot adds one result to a session, so the session's row shows which slots it reflects. */
const partsOf = (slot: number): PatchParts => ({
  sessions: { s1: { acked: 0, results: new Map([[slot, result('r')]]) } },
})
const marksOf = (complete: number, from = complete + 1, applied = complete): Marks => ({
  complete,
  from,
  applied,
  floor: 0,
})

async function mergeInto(store: Store, marks: Marks): Promise<Store> {
  const slots = SLOTS.filter((slot) => slot <= marks.complete || (slot >= marks.from && slot <= marks.applied))
  await store.write([...slots.map((slot) => merge(slot, partsOf(slot))), { type: 'marks', ...marks }])
  onTestFinished(() => store.close())
  return store
}

function stateOf(marks: Marks, more: Partial<State> = {}): State {
  const recent = new Map([5, 6].map((slot) => [slot, decree(slot, partsOf(slot))]))
  const settled = { syncMark: null, highestPeerFloor: 0, phase: { type: 'follower' } }
  return { config: { members: MEMBERS, version: 1 }, marks, recent, ...settled, ...more } as unknown as State
}

/** Returns the store of a node that has merged all slots, but cannot read its session. */
async function damagedStore(): Promise<Store> {
  const directory = mkdtempSync(join(tmpdir(), 'decree-repair-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  await (await mergeInto(await openDiskStore(directory), marksOf(2))).close()
  await changeTable(directory, 'sessions', (rows) => rows.clearSync())
  const store = await mergeInto(await openDiskStore(directory), marksOf(6))
  expect(() => store.view.session('s1')).toThrow('damaged')
  store.view.mergePending?.({ isSpent: false, charge: () => false })
  // The checkpoint waits until the file has been mended.
  await store.measure(true)
  return store
}

/** Returns a function that adds a node to a network without delays. */
function network(): (id: string, store: Store, state: State) => Repair {
  const nodes = new Map<string, { readonly repair: Repair; readonly state: State }>()
  return (id, { view, merged }, state) => {
    const send = (to: string, body: RepairBody): void => {
      const node = nodes.get(to)
      node?.repair.receive(id, body, node.state)
    }
    const repair = new Repair({ id, log: LOG, view, merged }, { send, checkpoint: () => undefined })
    nodes.set(id, { repair, state })
    return repair
  }
}

/**
 * Repairs the session from peers with the given marks. Returns the slots that the repaired row reflects, or null if the
 * row is still damaged.
 */
async function repairFrom(peers: readonly Marks[], own: Partial<State> = {}): Promise<readonly number[] | null> {
  const store = await damagedStore()
  const add = network()
  for (const [index, marks] of peers.entries())
    add('bc'.charAt(index), await mergeInto(await openMemoryStore(), marks), stateOf(marks))
  const repair = add('a', store, stateOf(marksOf(6), own))
  for (let tick = 1; tick < 100; tick += 1) repair.tick(stateOf(marksOf(6), { ...own, tick }))
  return store.merged.damage.count > 0 ? null : [...(store.view.session('s1')?.results.keys() ?? [])]
}

it.each([
  ['an up-to-date peer', [marksOf(6)]],
  ['a peer that lacks only recent decrees', [marksOf(4)]],
  ['two peers that have all slots between them', [marksOf(2, 5, 6), marksOf(0, 3, 6)]],
  ['two such peers, of which one is below the floor', [{ ...marksOf(2, 5, 6), floor: 2 }, marksOf(0, 3, 6)]],
])('repairs a row from %s', async (_, peers) => {
  expect(await repairFrom(peers)).toEqual(SLOTS)
})

it.each<[string, Marks[], Partial<State>]>([
  ['the copy has the checksum that the row had before later writes', [marksOf(2)], {}],
  ['the only peer has a gap', [marksOf(2, 5, 6)], {}],
  ['the node has merged slots out of order', [marksOf(4)], { marks: marksOf(4, 6, 6) }],
  ['the node has received part of a snapshot', [marksOf(6)], { syncMark: { cursor: 'ss1', upTo: 9, floor: 0 } }],
])('leaves a row damaged if %s', async (_, peers, own) => {
  expect(await repairFrom(peers, own)).toBeNull()
})

it.each<[string, string, Marks[], readonly number[] | null]>([
  ['one of two members lacks a slot', 'ab', [marksOf(2, 4, 6)], null],
  ['two of four members lack the same slot', 'abcd', [marksOf(2, 4, 6), marksOf(1, 4, 6)], null],
  ['two of four members lack different slots', 'abcd', [marksOf(2, 5, 6), marksOf(0, 3, 6)], SLOTS],
])('combines copies from half of the members only if no slot is missing: %s', async (_, ids, peers, slots) => {
  const config = { ...stateOf(marksOf(6)).config, members: [...ids].map((id) => ({ id, address: `${id}:1` })) }
  expect(await repairFrom(peers, { config })).toEqual(slots)
})

it('does not bring back a row from a peer that missed its deletion, when the tombstone is gone', async () => {
  const store = await damagedStore()
  const add = network()
  const marks = { ...marksOf(6), floor: 2 }
  const empty = await mergeInto(await openMemoryStore(), marksOf(0))
  await empty.write([{ type: 'marks', ...marksOf(2), floor: 2 }])
  add('b', empty, stateOf({ ...marksOf(2), floor: 2 }))
  add('c', await mergeInto(await openMemoryStore(), marksOf(1)), stateOf(marksOf(1)))
  const repair = add('a', store, stateOf(marks))
  for (let tick = 1; tick < 100; tick += 1) repair.tick(stateOf(marks, { tick }))
  expect([...(store.view.session('s1')?.results.keys() ?? [])]).toEqual([5, 6])
})

it.each<[string, boolean, (tick: number) => string | null]>([
  ['is stuck before the row', true, () => 'ea'],
  ['is stuck after the row', false, () => 'ss2'],
  ['is stuck at changing places', true, (tick) => `e${Math.floor(tick / 500)}`],
  ['has stopped asking', false, (tick) => (tick < 900 ? 'ea' : null)],
  ['has only just become stuck', false, (tick) => (tick > 900 ? 'ea' : null)],
])('if the only readable copy is on a lagging member that %s, the row is lost: %s', async (_, isLost, cursorAt) => {
  const store = await damagedStore()
  const add = network()
  add('b', await damagedStore(), stateOf(marksOf(6)))
  add('c', await mergeInto(await openMemoryStore(), marksOf(2)), stateOf(marksOf(2)))
  const repair = add('a', store, stateOf(marksOf(6)))
  for (let tick = 1; tick < 1_200; tick += 1) {
    const cursor = cursorAt(tick)
    if (cursor !== null) repair.noteUnserved('c', cursor, tick)
    repair.tick(stateOf(marksOf(6), { tick }))
  }
  expect(() => store.view.session('s1')).toThrow(expect.objectContaining({ isLost }))
})

it('keeps trying while stuck members have all slots between them', async () => {
  const store = await damagedStore()
  const add = network()
  for (const [id, marks] of [
    ['b', marksOf(2)],
    ['c', marksOf(0, 3, 4)],
  ] as const)
    add(id, await mergeInto(await openMemoryStore(), marks), stateOf(marks))
  const state = stateOf(marksOf(6), { recent: new Map() })
  const repair = add('a', store, state)
  for (let tick = 1; tick < 1_200; tick += 1) {
    for (const id of 'bc') repair.noteUnserved(id, '', tick)
    repair.tick({ ...state, tick })
  }
  expect(() => store.view.session('s1')).toThrow(expect.objectContaining({ isLost: false }))
  repair.tick(stateOf(marksOf(6), { tick: 1_300 }))
  expect([...(store.view.session('s1')?.results.keys() ?? [])]).toEqual(SLOTS)
})
