import { existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { STATE_KEY } from '../../node/store/format/node-state.ts'
import { openDiskStore } from '../../node/store/index.ts'
import { destroyBlockWith, withTables } from '../../node/store/testing/damage.ts'
import { toOldFormat } from '../../node/store/testing/old-store.ts'
import { State } from '../../proto/gen/decree/v1/record.ts'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { LATEST } from '../../proto/wire/features.ts'
import { fatalErrorOf } from '../support/commands.ts'

const OURS = '127.0.0.1:50051'
const OTHER = '127.0.0.2:50051'
const STRANGER = '127.0.0.3:50051'

const UNCONVERTED = ' (it was not converted, so release 0.9.0 can try to repair it)'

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
   * Modifies the data file of a stopped node of 0.9.0, and returns the server's startup error. Also checks that the server leaves the
   * file untouched.
   */
  async function refusalOf(change: (bytes: Buffer) => Buffer): Promise<string> {
    await fill()
    await toOldFormat(data, { release: '0.9.0' })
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
      `the data directory ${data} cannot be used: EFBIG: file too large, write.`,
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
    await withTables(data, (tables) => {
      const state = { ...State.decode(tables.get('state', STATE_KEY)!), format: LATEST.disk + 1 }
      return tables.write([{ table: 'state', key: STATE_KEY, value: State.encode(state).finish() }])
    })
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

  it('is rejected if the block with its state is lost', async () => {
    await fill()
    destroyBlockWith(data, 'state')
    expect((await start(data, OURS)).replace(/sorted-\S+/, 'FILE')).toBe(
      `the file FILE in ${data} is damaged at byte 0; ${remedy()}`,
    )
  })

  it("is rejected if an old data file's header is corrupt", async () => {
    expect(await refusalOf((bytes) => Buffer.concat([Buffer.alloc(4096), bytes.subarray(4096)]))).toBe(
      `the data file in ${data} is not a Decree file, or its header is corrupt${UNCONVERTED}; ${remedy()}`,
    )
  })

  it("is rejected if an old data file's second page is corrupt", async () => {
    const said = await refusalOf((bytes) => Buffer.from(bytes).fill(0xff, 4096, 8192))
    expect(said).toBe(
      `the data file in ${data} is damaged: its first pages are inconsistent${UNCONVERTED}; ${remedy()}`,
    )
  })

  it('is rejected if an old data file is truncated', async () => {
    expect(await refusalOf((bytes) => bytes.subarray(0, 5_000))).toBe(
      `the data file in ${data} is truncated: it has only 5000 bytes${UNCONVERTED}; ${remedy()}`,
    )
    rmSync(data, { recursive: true })
    expect(await refusalOf((bytes) => bytes.subarray(0, 8_192))).toMatch(/is truncated: page \d+ is missing/)
  })
})
