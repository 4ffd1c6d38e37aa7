import { cpSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it } from 'vitest'
import type { DurableStore as Store } from '../durable-store.ts'
import { ReplacedError } from '../errors.ts'
import { accepted, ballot, CONFIG, decree, hashOf, marks, merge, NODE } from '../testing/conformance.ts'
import { destroyBlockWith, flipBitIn, storedBytesIn } from '../testing/damage.ts'
import type { OfferedFile, ReceivedFile } from '../transfer/file-transfer.ts'
import { openDiskStore } from './open.ts'

const NEW_NODE = '0000000000000042'
const PART_BYTES = 10_000

let parent: string
let source: Store
let receiver: Store

const entries = (value: string) => Object.fromEntries(Array.from({ length: 500 }, (_, n) => [`k${n}`, `${value} ${n}`]))
const open = (name: string) => openDiskStore(join(parent, name), { offeredBytesMin: 0 })

beforeEach(async () => {
  parent = mkdtempSync(join(tmpdir(), 'decree-transfer-'))
  source = await open('source')
  receiver = await open('receiver')
  const formed = { type: 'formed', config: CONFIG } as const
  await source.write([{ type: 'identity', id: NODE }, formed, merge(1, { entries: entries('first') }), marks(1, 1)])
  await source.write([accepted(2, decree(2), 7)])
  await receiver.write([{ type: 'identity', id: NEW_NODE }, formed, { type: 'promised', ballot: ballot(3) }])
})

afterEach(async () => {
  await Promise.all([source.close(), receiver.close()])
  rmSync(parent, { recursive: true })
})

const hasReceivedFiles = (name: string) => storedBytesIn(join(parent, name)).includes('first 123')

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
  expect(hasReceivedFiles('receiver')).toBe(false)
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
  for (const slot of [2, 3]) {
    receiver = await open('receiver')
    expect(receiver.restored).toMatchObject({ identity: NEW_NODE, promised: ballot(3), accepted: null })
    expect(receiver.restored.marks).toMatchObject({ complete: slot - 1, floor: 1 })
    expect(await hashOf(receiver)).toBe(hash)
    expect(receiver.merged.collectedRevision).toBe(1)
    await receiver.write([merge(slot), marks(slot, 1)])
    await receiver.close()
  }
})

it('a flipped bit in the source is corrected by the receiver', async () => {
  const hash = await hashOf(source)
  flipBitIn(join(parent, 'source'), 'first 123')
  await receiver.installFile(await copy(await source.offerFile()))
  await receiver.close()
  receiver = await open('receiver')
  expect(await hashOf(receiver)).toBe(hash)
})

it('a file with a lost block is rejected, and the store keeps working', async () => {
  await source.measure(true)
  destroyBlockWith(join(parent, 'source'), 'first 123')
  const installing = copy(await source.offerFile()).then((file) => receiver.installFile(file))
  await expect(installing).rejects.toMatchObject({ code: 'corrupt' })
  await receiver.write([{ type: 'promised', ballot: ballot(4) }])
  await expectEmptyAfterRestart()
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
  await (await copy(await source.offerFile())).open()
  cpSync(join(parent, 'receiver'), join(parent, 'crashed'), {
    recursive: true,
    filter: (path) => !/held-by-/.test(path),
  })
  expect(hasReceivedFiles('crashed')).toBe(true)
  const store = await open('crashed')
  expect([store.restored.identity, store.mayReceiveFile]).toEqual([NEW_NODE, true])
  expect(hasReceivedFiles('crashed')).toBe(false)
  await store.close()
})
