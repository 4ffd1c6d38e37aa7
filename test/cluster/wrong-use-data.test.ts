import { existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { open } from 'lmdb'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { appendChecksum } from '../../node/store/checked/checksum.ts'
import { openDiskStore } from '../../node/store/index.ts'
import { State } from '../../proto/gen/decree/v1/record.ts'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { LATEST } from '../../proto/wire/features.ts'
import { fatalErrorOf } from '../support/commands.ts'

const BINARY = { encoding: 'binary', keyEncoding: 'binary' } as const
const OURS = '127.0.0.1:50051'
const OTHER = '127.0.0.2:50051'
const STRANGER = '127.0.0.3:50051'

describe('a data directory', () => {
  let directory: string
  let data: string
  let address: string

  beforeEach(async () => {
    directory = mkdtempSync(join(tmpdir(), 'decree-data-'))
    data = join(directory, 'data')
    address = (await freeAddresses(1))[0] ?? ''
  })

  afterEach(() => rmSync(directory, { recursive: true, force: true }))

  /** Starts a server on an unusable data directory, and returns the server's error message. */
  const start = (path: string, self = address, others: readonly string[] = [], before: readonly string[] = []) =>
    fatalErrorOf(['--my-ip', self, '--node-ips', [self, ...others].join(), '--data-dir', path], before)

  /** Creates the data directory for the node at address `OURS`. `others` lists the other cluster members, if any. */
  async function fill(...others: readonly string[]): Promise<void> {
    const store = await openDiskStore(data)
    const id = '0123456789abcdef'
    const config = {
      cluster: 'c0ffee',
      version: 1,
      members: [{ id, address: OURS }, ...others.map((other) => ({ id: 'fedcba9876543210', address: other }))],
    }
    await store.write([{ type: 'identity', id }])
    await store.write([{ type: 'formed', config }])
    await store.close()
  }

  const file = () => join(data, 'data.mdb')

  const remedy = () =>
    `restore a backup, or if there are other members, list them in --node-ips and start the node with --join. To save what is readable, run \`decree-client backup --skip-damaged --directory ${data} FILE\`.`

  /**
   * Modifies a stopped node's data file, and returns the server's startup error. Also checks that the server leaves the
   * file untouched.
   */
  async function refusalOf(change: (bytes: Buffer) => Buffer): Promise<string> {
    await fill()
    const changed = change(readFileSync(file()))
    writeFileSync(file(), changed)
    const said = await start(data, OURS)
    expect(readFileSync(file()).equals(changed)).toBe(true)
    return said
  }

  it('is rejected if it is a file', async () => {
    writeFileSync(data, 'mine')
    expect(await start(data)).toBe(`the data directory ${data} cannot be used: it is a file.`)
    expect(readFileSync(data, 'utf8')).toBe('mine')
  })

  it('is rejected if its parent is a file', async () => {
    writeFileSync(data, 'mine')
    const below = join(data, 'below')
    expect(await start(below)).toBe(
      `the data directory ${below} cannot be used: ENOTDIR: not a directory, mkdir '${below}'.`,
    )
  })

  // A directory that no user can create. On systems without /proc, use a path under /dev/null, which is never valid.
  const forbidden = process.platform === 'linux' ? '/proc/decree/data' : `/dev/null/${'x'.repeat(10)}`
  it('is rejected if it cannot be created', async () => {
    expect(await start(forbidden)).toMatch(new RegExp(`^the data directory ${forbidden} cannot be used: E[A-Z]+: `))
  })

  it('is rejected if the disk is full', async () => {
    const limited = ['sh', '-c', `ulimit -f 16; exec "$0" "$@"`]
    expect(await start(data, address, [], limited)).toBe(
      `the data directory ${data} has no space for 256 KiB: EFBIG: file too large, write.`,
    )
    expect(readdirSync(data).filter((name) => !name.startsWith('held-by-'))).toEqual([])
  })

  it('is rejected if another node is using it', async () => {
    await fill()
    const store = await openDiskStore(data)
    try {
      const said = await start(data, OURS)
      expect(said).toBe(`the data directory ${data} is in use by process ${process.pid}; two nodes cannot share one.`)
      await store.write([{ type: 'promised', ballot: { counter: 7, node: '0123456789abcdef' } }])
    } finally {
      await store.close()
    }
    const again = await openDiskStore(data)
    expect(again.restored.promised.counter).toBe(7)
    await again.close()
  })

  it('is rejected if it belongs to another node', async () => {
    await fill(OTHER)
    expect(await start(data, OTHER, [OURS])).toBe(`this data belongs to the node at ${OURS}, not to one at ${OTHER}.`)
  })

  it('is rejected if it belongs to another cluster', async () => {
    await fill(OTHER)
    const said = `--node-ips lists ${OURS} ${STRANGER}, but the data belongs to the cluster of ${OURS} ${OTHER}`
    expect(await start(data, OURS, [STRANGER])).toBe(`this data belongs to another cluster: ${said}.`)
  })

  it('is rejected if a newer release wrote it', async () => {
    await fill()
    const root = open({ path: data, noSubdir: false, overlappingSync: false, ...BINARY })
    const state = root.openDB<Uint8Array, Uint8Array>('state', BINARY)
    const key = Buffer.from('state')
    const record = State.decode(state.get(key) ?? Buffer.alloc(0))
    await state.put(key, appendChecksum('state', key, State.encode({ ...record, format: LATEST.disk + 1 }).finish()))
    await root.close()
    expect(await start(data, OURS)).toBe(
      `${data} was written by a newer release, in format ${LATEST.disk + 1}; this node reads formats up to ${LATEST.disk}.`,
    )
  })

  it('is rejected if it contains unrelated files, which are left intact', async () => {
    mkdirSync(data)
    writeFileSync(join(data, 'thesis.tex'), 'years of work')
    expect(await start(data)).toBe(
      `the data directory ${data} contains files that do not belong to Decree (thesis.tex); choose an empty or a new one.`,
    )
    expect(readFileSync(join(data, 'thesis.tex'), 'utf8')).toBe('years of work')
    expect(existsSync(file())).toBe(false)
  })

  it("is rejected if the data file's header is corrupt", async () => {
    expect(await refusalOf((bytes) => Buffer.concat([Buffer.alloc(4096), bytes.subarray(4096)]))).toBe(
      `the data file in ${data} is not a Decree file, or its header is corrupt; ${remedy()}`,
    )
  })

  it("is rejected if the data file's second page is corrupt", async () => {
    const said = await refusalOf((bytes) => Buffer.from(bytes).fill(0xff, 4096, 8192))
    expect(said).toBe(`the data file in ${data} is damaged: its first pages are inconsistent; ${remedy()}`)
  })

  it('is rejected if the data file is truncated', async () => {
    expect(await refusalOf((bytes) => bytes.subarray(0, 5_000))).toBe(
      `the data file in ${data} is truncated: it has only 5000 bytes; ${remedy()}`,
    )
    rmSync(data, { recursive: true })
    expect(await refusalOf((bytes) => bytes.subarray(0, 8_192))).toMatch(/is truncated: it has only 8192 bytes/)
  })
})
