import { cpSync, mkdtempSync, readdirSync, rmSync, utimesSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it, onTestFinished, vi } from 'vitest'
import type { DurableStore as Store } from '../../durable-store.ts'
import { ReplacedError } from '../../errors.ts'
import { accepted, ballot, CONFIG, decree, hashOf, marks, merge, NODE } from '../../testing/conformance.ts'
import { flipBitIn } from '../../testing/damage.ts'
import type { OfferedFile, ReceivedFile } from '../../transfer/file-transfer.ts'
import { PageFile } from '../pages/pages.ts'
import { openDiskStore } from '../store.ts'
import { CarryOver } from './carry-over.ts'
import { RECEIVED_DIRECTORY } from './replacement.ts'

const NEW_NODE = '0000000000000042'
const PART_BYTES = 10_000

let parent: string
let source: Store
let receiver: Store
let carryOver: CarryOver

const entries = (value: string) => Object.fromEntries(Array.from({ length: 500 }, (_, n) => [`k${n}`, `${value} ${n}`]))
const open = (name: string, carryOver = new CarryOver()) =>
  openDiskStore(join(parent, name), { offeredBytesMin: 0, carryOver })

beforeEach(async () => {
  parent = mkdtempSync(join(tmpdir(), 'decree-transfer-'))
  carryOver = new CarryOver()
  source = await open('source')
  receiver = await open('receiver', carryOver)
  const formed = { type: 'formed', config: CONFIG } as const
  await source.write([{ type: 'identity', id: NODE }, formed, merge(1, { entries: entries('first') }), marks(1, 1)])
  await source.write([accepted(2, decree(2), 7)])
  await receiver.write([{ type: 'identity', id: NEW_NODE }, formed, { type: 'promised', ballot: ballot(3) }])
})

afterEach(async () => {
  await Promise.all([source.close(), receiver.close()])
  rmSync(parent, { recursive: true })
})

async function copy(offered: OfferedFile | null): Promise<ReceivedFile> {
  const file = await receiver.receiveFile(offered!.bytes)
  for (let offset = 0; offset < offered!.bytes; offset += PART_BYTES)
    await file.write(offset, await offered!.read(offset, Math.min(PART_BYTES, offered!.bytes - offset)))
  await offered!.release()
  return file
}

async function expectEmptyAfterRestart(): Promise<void> {
  await receiver.close()
  receiver = await open('receiver')
  expect(receiver.restored).toMatchObject({ identity: NEW_NODE, marks: { complete: 0 } })
  expect(readdirSync(join(parent, 'receiver'))).not.toContain(RECEIVED_DIRECTORY)
}

it('a node gets the rows as of the offer, and keeps its own identity, promise and vote', async () => {
  const hash = await hashOf(source)
  const offered = await source.offerFile()
  for (let slot = 2; slot < 6; slot += 1) {
    await source.write([merge(slot, { entries: entries(`later ${slot}`) }), marks(slot, 1)])
    await source.measure(true)
  }
  await receiver.installFile(await copy(offered))
  expect(receiver.failure).toBeInstanceOf(ReplacedError)
  await receiver.close()
  // The second start cannot rely on the checks that the transfer has made.
  for (const slot of [2, 3]) {
    receiver = await open('receiver', carryOver)
    expect(receiver.restored).toMatchObject({ identity: NEW_NODE, promised: ballot(3), accepted: null })
    expect(receiver.restored.marks).toMatchObject({ complete: slot - 1, floor: 1 })
    expect(await hashOf(receiver)).toBe(hash)
    expect(receiver.merged.collectedRevision).toBe(1)
    await receiver.write([merge(slot), marks(slot, 1)])
    await receiver.close()
  }
})

it.each([
  ['skips the checks of the installed file', false],
  ['checks the installed file if it has changed', true],
])('the next opening %s', async (_, isChanged) => {
  await receiver.installFile(await copy(await source.offerFile()))
  await receiver.close()
  if (isChanged) utimesSync(join(parent, 'receiver', 'data.mdb'), 1, 1)
  const pageReads = vi.spyOn(PageFile.prototype, 'rows')
  onTestFinished(() => pageReads.mockRestore())
  receiver = await open('receiver', carryOver)
  expect(pageReads.mock.calls.length > 0).toBe(isChanged)
  expect(carryOver.takeVerified(join(parent, 'receiver'))).toBeNull()
})

it('a file with a damaged row is rejected, and the store keeps working', async () => {
  await source.measure(true)
  flipBitIn(join(parent, 'source'), 'first 123')
  await expect(receiver.installFile(await copy(await source.offerFile()))).rejects.toMatchObject({ code: 'corrupt' })
  await receiver.write([{ type: 'promised', ballot: ballot(4) }])
  await expectEmptyAfterRestart()
})

it('a source that knows of damage offers no file', async () => {
  await source.measure(true)
  flipBitIn(join(parent, 'source'), 'first 123')
  expect(() => source.view.get('k123')).toThrow('damaged')
  expect(await source.offerFile()).toBeNull()
})

it('a file is rejected if the node has voted since the transfer began', async () => {
  const file = await copy(await source.offerFile())
  await receiver.write([accepted(1, decree(1), 3)])
  await expect(receiver.installFile(file)).rejects.toMatchObject({ code: 'unusable' })
  await expectEmptyAfterRestart()
  expect(receiver.restored.accepted?.slot).toBe(1)
})

it('the file of another cluster is rejected', async () => {
  await source.write([{ type: 'formed', config: { ...CONFIG, cluster: 'bad' } }])
  await expect(receiver.installFile(await copy(await source.offerFile()))).rejects.toThrow('no data of this cluster')
})

it('closing the store interrupts the verification', async () => {
  const installing = expect(receiver.installFile(await copy(await source.offerFile()))).rejects.toThrow('is closed')
  await Promise.all([expectEmptyAfterRestart(), installing])
})

it('a file that is discarded just after its verification is not installed', async () => {
  const file = await copy(await source.offerFile())
  const open = file.open.bind(file)
  file.open = () => open().finally(() => receiver.discardFile())
  await expect(receiver.installFile(file)).rejects.toThrow('is closed')
  expect(receiver.failure).toBeNull()
})

it('a discard does not interrupt the installation', async () => {
  const file = await copy(await source.offerFile())
  const install = file.install.bind(file)
  file.install = (changes) => receiver.discardFile().then(() => install(changes))
  await receiver.installFile(file)
  expect(receiver.failure).toBeInstanceOf(ReplacedError)
})

it('a start deletes the file that a crash has left behind', async () => {
  await copy(await source.offerFile())
  cpSync(join(parent, 'receiver'), join(parent, 'crashed'), {
    recursive: true,
    filter: (path) => !/held-by-/.test(path),
  })
  expect(readdirSync(join(parent, 'crashed'))).toContain(RECEIVED_DIRECTORY)
  const store = await open('crashed')
  expect([store.restored.identity, store.mayReceiveFile]).toEqual([NEW_NODE, true])
  expect(readdirSync(join(parent, 'crashed'))).not.toContain(RECEIVED_DIRECTORY)
  await store.close()
})
