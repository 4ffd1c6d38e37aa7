import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { expect } from 'vitest'
import type { Database } from '../../client/index.ts'
import { openLocal } from '../../client/local.ts'
import { flipBitIn } from '../../node/store/testing/damage.ts'
import type { Random } from './random.ts'

const ENTRIES = 2_000
/** Entries written per program. More would exceed the cost limit. */
const ENTRIES_PER_PROGRAM = 1_000

/**
 * Runs `count` trials. Each flips a random bit in a cleanly stopped node's files, and then starts the node, which must still
 * have every entry. It may refuse to start only if the bit was in the log. Returns how often the node has started.
 */
export async function flipBits(count: number, random: Random): Promise<number> {
  const directory = mkdtempSync(join(tmpdir(), 'decree-flips-'))
  try {
    const written = await fill(directory)
    const files = filesIn(directory)
    let survived = 0
    for (let flip = 0; flip < count; flip += 1) {
      rmSync(directory, { recursive: true })
      for (const [name, content] of files) write(join(directory, name), content)
      // The files' layout differs between runs. Every third trial therefore targets a value.
      const flipped = flip % 3 === 0 ? flipValue(directory, random) : flipAnywhere(directory, files, random)
      if (await startOn(directory, written, flipped)) survived += 1
    }
    return survived
  } finally {
    rmSync(directory, { recursive: true, force: true })
  }
}

/** Flips a bit in a random value. Returns a description of the damage. */
function flipValue(directory: string, random: Random): string {
  const n = random.below(ENTRIES)
  flipBitIn(directory, valueOfEntry(n))
  return `the value of key${n}`
}

/** Flips a random bit, outside the log at least half of the time. Returns a description of the damage. */
function flipAnywhere(directory: string, files: ReadonlyMap<string, Buffer>, random: Random): string {
  const sparesLog = random.below(2) === 0
  const [name, bytes] = random.pick(
    [...files].filter(([each, { length }]) => length > 0 && !(sparesLog && each.startsWith('journal-'))),
  )
  const bit = random.below(bytes.length * 8)
  const damaged = Buffer.from(bytes)
  damaged.writeUInt8(damaged.readUInt8(bit >> 3) ^ (1 << (bit & 7)), bit >> 3)
  write(join(directory, name), damaged)
  return `bit ${bit} of ${name}`
}

const valueOfEntry = (n: number) => `value ${n} `.repeat(1 + (n % 30))

async function fill(directory: string): Promise<ReadonlyMap<string, unknown>> {
  const rows = Array.from({ length: ENTRIES }, (_, n) => [`key${n}`, valueOfEntry(n)] as const)
  const db = await openLocal({ directory })
  for (let from = 0; from < ENTRIES; from += ENTRIES_PER_PROGRAM) {
    await db.run('for row in $rows { put (row[0]) row[1]; }', { rows: rows.slice(from, from + ENTRIES_PER_PROGRAM) })
  }
  await db.close()
  return new Map(rows)
}

/** Starts a node on `directory`. Checks that it returns all the `written` entries, and returns false if it does not start. */
async function startOn(directory: string, written: ReadonlyMap<string, unknown>, flipped: string): Promise<boolean> {
  let db: Database
  try {
    db = await openLocal({ directory })
  } catch (error) {
    expect(flipped).toContain('of journal-')
    expect(error, flipped).toMatchObject({ code: 'internal', message: expect.stringContaining(directory) })
    expect((error as Error).message, flipped).toMatch(
      /^[^\n]+; restore a backup into a new directory\. To save what is readable[^\n]+$/,
    )
    return false
  }
  const found = new Map<string, unknown>()
  try {
    for await (const { key, value } of db.scan('')) found.set(key, value)
  } finally {
    await db.close()
  }
  expect(found, flipped).toEqual(written)
  return true
}

/** Reads all files under `directory`, and returns their contents by relative path. */
function filesIn(directory: string): ReadonlyMap<string, Buffer> {
  const names = readdirSync(directory, { recursive: true }).map(String)
  const files = names.filter((name) => statSync(join(directory, name)).isFile())
  return new Map(files.map((name) => [name, readFileSync(join(directory, name))]))
}

function write(path: string, content: Buffer): void {
  mkdirSync(dirname(path), { recursive: true })
  writeFileSync(path, content)
}
