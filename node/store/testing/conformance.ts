// Helpers for tests that run against every kind of store.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe } from 'vitest'
import type { Value } from '../../../lang/index.ts'
import { IS_SHORT } from '../../../test/support/rounds.ts'
import type { Ballot, Config, Decree, Write } from '../../core/index.ts'
import type { DiskStoreOptions } from '../disk/open.ts'
import {
  createMemoryDisk,
  encodePatch,
  hashState,
  openDiskStore,
  openMemoryStore,
  type PatchEntry,
  type SessionUpdate,
  type Store,
} from '../index.ts'

export const NODE = '0123456789abcdef'
export const CONFIG: Config = { cluster: 'c0ffee', version: 1, members: [{ id: NODE, address: '127.0.0.1:50051' }] }
export const LATER_CONFIG: Config = { ...CONFIG, version: 2 }

export interface PatchParts {
  readonly revision?: number
  readonly timeMs?: number
  readonly entries?: Record<string, Value | PatchEntry>
  readonly sessions?: Record<string, Partial<SessionUpdate>>
}

/** Creates a decree for `slot`. By default, the patch and its entries use the slot number as their revision. */
export function decree(slot: number, parts: PatchParts = {}, config = CONFIG): Decree {
  const { revision = slot, timeMs = slot * 10, entries = {}, sessions = {} } = parts
  const body = encodePatch({
    revision,
    timeMs,
    entries: new Map(
      Object.entries(entries).map(([key, entry]): [string, PatchEntry] => [
        key,
        entry !== null && typeof entry === 'object' && 'revision' in entry
          ? entry
          : { revision, version: 0, value: entry },
      ]),
    ),
    sessions: new Map(
      Object.entries(sessions).map(([id, update]) => [id, { dropped: false, acked: 1, results: new Map(), ...update }]),
    ),
  })
  return { header: { config, collectable: 0, count: 1 }, body }
}

export function merge(slot: number, parts: PatchParts = {}): Write {
  return { type: 'merge', slot, decree: decree(slot, parts) }
}

export function ballot(counter: number): Ballot {
  return { counter, node: NODE }
}

export function accepted(slot: number, its: Decree, counter = 1): Write {
  return { type: 'accepted', ballot: ballot(counter), slot, origin: ballot(1), decree: its }
}

export function marks(applied: number, floor = 0): Write {
  return { type: 'marks', complete: applied, from: 1, applied, floor }
}

export const result = (text: string): Uint8Array => new Uint8Array(Buffer.from(text))

/** Reads the store's snapshot, and returns the writes that copy it into another store, one per chunk. */
export async function chunks(store: Store, after: number, bytesMax: number): Promise<Write[]> {
  const writes: Write[] = []
  let cursor = ''
  do {
    const { chunk, cursor: next } = await store.chunk(after, cursor, bytesMax)
    const sync = next === '' ? null : { cursor: next, upTo: 9, floor: 0 }
    writes.push({ type: 'chunk', after, chunk, sync, whole: null })
    cursor = next
  } while (cursor !== '')
  return writes
}

export async function hashOf(store: Store): Promise<string> {
  return Buffer.from((await hashState(store)).hash).toString('hex')
}

/** A storage location in which a test can open and reopen a store. */
export interface StoreFixture {
  /** Whether the store keeps its data in local files. Default false. */
  readonly hasFiles?: boolean
  open(): Promise<Store>
  remove(): void | Promise<void>
}

type Kind = readonly [name: string, place: () => StoreFixture | Promise<StoreFixture>]

const CONSTANT_CHECKPOINTS = {
  checkpointRows: 1,
  checkpointBytes: 1,
  sliceRows: 50,
  segmentBytes: 5000,
  firstSegmentBytes: 5000,
}

const KINDS: readonly Kind[] = [
  [
    'memory',
    () => {
      const disk = createMemoryDisk()
      return { open: () => openMemoryStore(disk), remove: () => undefined }
    },
  ],
  [
    'memory, recovered from its log',
    () => {
      const disk = createMemoryDisk()
      return { open: () => openMemoryStore(disk, { checkpointsOnClose: false }), remove: () => undefined }
    },
  ],
  ['files', () => directoryFixture({})],
  ['files, recovered from their log', () => directoryFixture({ checkpointsOnClose: false })],
  ['files, with a checkpoint at every turn', () => directoryFixture(CONSTANT_CHECKPOINTS)],
]

/**
 * The store variants that short test runs skip. The remaining variants still test the in-memory store, the files,
 * recovery from the log, and recovery from a checkpoint.
 */
const LONG_ONLY = ['memory, recovered from its log', 'files']

let kinds = KINDS.filter(([name]) => !(IS_SHORT && LONG_ONLY.includes(name)))

function directoryFixture(options: Partial<DiskStoreOptions>): StoreFixture {
  const directory = mkdtempSync(join(tmpdir(), 'decree-store-'))
  return {
    hasFiles: true,
    open: () => openDiskStore(directory, options),
    remove: () => rmSync(directory, { recursive: true, force: true }),
  }
}

/** The store under test. Each test gets a fresh store. */
export interface Subject {
  readonly store: Store
  readonly hasFiles: boolean
  /** Tries to open a second store in the same storage location. */
  openAgain(): Promise<Store>
  /** Closes the store and opens it again. */
  reopen(): Promise<void>
}

/** Runs the shared store tests against `kind` instead of the usual stores. `load` must import the test files. */
export async function withKind(kind: Kind, load: () => Promise<void>): Promise<void> {
  const usual = kinds
  kinds = [kind]
  try {
    await load()
  } finally {
    kinds = usual
  }
}

/** Runs the tests for every kind of store. */
export function describeStores(name: string, tests: (subject: Subject) => void): void {
  describe.each(kinds)(`${name} (%s)`, (_kind, createPlace) => {
    let place: StoreFixture
    let store: Store

    beforeEach(async () => {
      place = await createPlace()
      store = await place.open()
    })

    afterEach(async () => {
      await store.close()
      await place.remove()
    })

    tests({
      get store() {
        return store
      },
      get hasFiles() {
        return place.hasFiles ?? false
      },
      openAgain: () => place.open(),
      reopen: async () => {
        await store.close()
        store = await place.open()
      },
    })
  })
}
