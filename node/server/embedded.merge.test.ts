import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished, vi } from 'vitest'
import { startServer } from '../../client/server.ts'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { connect } from '../../test/support/patience.ts'

it('a server keeps its data if the rewritten files are deleted too, but its successor starts empty', async () => {
  const parent = mkdtempSync(join(tmpdir(), 'decree-embedded-'))
  onTestFinished(() => rmSync(parent, { recursive: true }))
  const dataDir = join(parent, 'data')
  const deleteFiles = vi.fn(() => rmSync(dataDir, { recursive: true }))
  const warn = (_: object, message: string) => {
    if (message === 'the deleted files were rewritten; restarting the node') deleteFiles()
  }
  const log = { debug: vi.fn(), info: vi.fn(), warn, error: vi.fn() }
  const [address = ''] = await freeAddresses(1)
  const start = () => startServer({ myIp: address, nodeIps: [address], dataDir, log })

  await using server = await start()
  await using db = await connect(address)
  await db.put('a', 1)
  deleteFiles()
  await expect.poll(() => deleteFiles).toHaveBeenCalledTimes(2)
  expect(await Promise.race([db.get('a'), server.ended])).toBe(1)

  // The server rewrites its files when it stops.
  deleteFiles()
  await server.stop()
  deleteFiles()
  await using successor = await start()
  expect(successor.id).not.toBe(server.id)
})
