import { expect, it, vi } from 'vitest'
import type { Core } from '../core/index.ts'
import type { FileBody } from '../peer/index.ts'
import { FileReceiver } from './file-receiver.ts'
import { FileSource } from './file-source.ts'
import type { EngineOptions, FileHost } from './host.ts'

const settle = () => new Promise((resolve) => setImmediate(resolve))

it.each([
  [30, 300],
  [600, 1_800],
])(
  'with an election timeout of %i ticks, a new node leaves a silent source after %i, before the source releases its file',
  async (suspectTicksMax, patienceTicks) => {
    const log = { info: vi.fn(), warn: vi.fn() }
    const options = {
      id: 'new',
      log,
      core: { suspectTicksMax },
      seed: 1,
      receivesFile: true,
    } as unknown as EngineOptions
    const config = { members: [{ id: 'first' }, { id: 'second' }], change: { add: { id: 'new' } } }
    const common = { id: 'new', config, leader: 'second', sync: null, syncMark: null, marks: { complete: 1 } }
    const stateAt = (tick: number) => ({ ...common, tick }) as unknown as Core['state']
    const release = vi.fn(async () => undefined)
    const files = {
      partBytes: 10,
      mayReceive: () => true,
      offer: async () => ({ bytes: 10, keys: 1, release }),
      receive: async () => ({}),
      discard: async () => undefined,
    } as unknown as FileHost
    const requests: { readonly tick: number; readonly to: string; readonly body: FileBody }[] = []
    let tick = 0
    const receiver = new FileReceiver(options, stateAt(0), files, (to, body) => requests.push({ tick, to, body }))
    const send = (_: string, body: FileBody) => body.type !== 'fileRequest' && receiver.receive('first', body)
    const source = new FileSource(options, { files, send, uuid: () => 'tag', freeBytes: () => 1 })

    // Only the first request arrives.
    receiver.tick(stateAt(0))
    source.receive('new', requests[0]?.body as Parameters<FileSource['receive']>[1], stateAt(0))
    await settle()
    for (tick = 1; tick <= patienceTicks; tick += 1) {
      receiver.tick(stateAt(tick))
      source.tick(tick)
    }
    expect(requests.filter((request) => request.tick > 0)).toMatchObject([
      { tick: patienceTicks / 2 - 1, to: 'first', body: { offset: 1, length: 0 } },
      { tick: patienceTicks - 1, to: 'first', body: { offset: 2, length: 0 } },
      { tick: patienceTicks, to: 'first', body: { offset: 10 } },
      { tick: patienceTicks, to: 'second' },
    ])
    expect(release).not.toHaveBeenCalled()
    source.tick(5 * patienceTicks)
    expect(release).toHaveBeenCalledOnce()
  },
)

it.each([
  { members: ['leader', 'old', 'other'], asked: ['other', 'leader'] },
  { members: ['old'], asked: ['old'] },
])('a replacement in $members asks $asked, and falls back to rows as soon as they decline', ({ members, asked }) => {
  const options = { id: 'new', seed: 1, receivesFile: true } as unknown as EngineOptions
  const config = { members: members.map((id) => ({ id })), change: { add: { id: 'new' }, remove: 'old' } }
  const state = { id: 'new', config, leader: members[0], tick: 0 } as unknown as Core['state']
  const requests: { readonly to: string; readonly id: number }[] = []
  const files = { partBytes: 10, mayReceive: () => true } as unknown as FileHost
  const receiver = new FileReceiver(options, state, files, (to, { id }) => requests.push({ to, id }))

  receiver.tick(state)
  for (const { to, id } of requests) receiver.receive(to, { type: 'fileDeclined', id })
  expect(requests.map(({ to }) => to)).toEqual(asked)
  expect(receiver.isActive).toBe(false)
})

it.each<[string, { ticksOf: (part: number) => number; lost?: readonly number[] }]>([
  ['600 kbit/s', { ticksOf: () => 175 }],
  ['600 kbit/s with stalls', { ticksOf: (part) => (part % 10 === 9 ? 500 : 175) }],
  ['600 kbit/s with losses', { ticksOf: () => 175, lost: [3, 4, 39] }],
  ['1 Mbit/s with a stall long after the last request', { ticksOf: (part) => (part === 38 ? 200 : 100) }],
  ['100 Mbit/s with losses', { ticksOf: () => 1, lost: [0, 39] }],
])('each part crosses a link of %s once', async (_, { ticksOf, lost = [] }) => {
  const parts = 40
  const partBytes = 1_000
  const log = { info: vi.fn(), warn: vi.fn() }
  const options = { id: 'new', log, seed: 1, receivesFile: true } as unknown as EngineOptions
  const config = { members: [{ id: 'old' }], change: { add: { id: 'new' } } }
  const common = { id: 'new', config, leader: 'old', sync: null, syncMark: null, marks: { complete: 1 } }
  let tick = 0
  const state = () => ({ ...common, tick }) as unknown as Core['state']
  const read = async (_: number, length: number) => new Uint8Array(length)
  const files = {
    partBytes,
    mayReceive: () => true,
    offer: async () => ({ bytes: parts * partBytes, keys: 1, read, release: async () => undefined }),
    paced: (send: () => Promise<void>) => send(),
    receive: async () => ({ write: async () => undefined }),
    discard: async () => undefined,
    install: vi.fn(),
  }
  const link: { readonly arrivesAt: number; readonly body: FileBody }[] = []
  const carried: number[] = []
  const toLose = new Set(lost)
  const send = (_: string, body: FileBody): void => {
    const part = body.type === 'filePart' && body.chunk.length > 0 ? body.offset / partBytes : null
    if (part !== null && toLose.delete(part)) return
    if (part !== null) carried.push(part)
    link.push({ arrivesAt: (link.at(-1)?.arrivesAt ?? tick) + (part === null ? 0 : ticksOf(part)), body })
  }
  const host = { files: files as unknown as FileHost, send, uuid: () => 'tag', freeBytes: () => 1 }
  const source = new FileSource(options, host)
  const receiver = new FileReceiver(options, state(), host.files, (_, body) => {
    if (body.type === 'fileRequest') source.receive('new', body, state())
  })

  for (; tick < 10_000 && files.install.mock.calls.length === 0; tick += 1) {
    receiver.tick(state())
    source.tick(tick)
    while (link[0] !== undefined && link[0].arrivesAt <= tick) {
      const { body } = link.shift()!
      if (body.type !== 'fileRequest') receiver.receive('old', body)
    }
    await settle()
  }
  expect(carried).toHaveLength(parts)
  expect(log.warn).not.toHaveBeenCalled()
  expect(files.install).toHaveBeenCalledOnce()
})
