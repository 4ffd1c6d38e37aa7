import { createHash } from 'node:crypto'
import {
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Writable } from 'node:stream'
import { gunzipSync, gzipSync } from 'node:zlib'
import { afterEach, beforeEach, describe, expect, test } from 'vitest'
import { Patch, type PatchEntry } from '../../../proto/gen/decree/v1/record.ts'
import type { BackupEntry, BackupPiece, BackupState, RestoreRequest } from '../../../proto/gen/decree/v1/store.ts'
import { BACKUP_ENTRY_SUBJECT } from '../../../proto/wire/error-codes.ts'
import { DecreeError } from '../../errors.ts'
import { encodeValue, float, type Input } from '../../value.ts'
import { restoreFile, writeBackup } from './backup.ts'
import { EntryLines, formatEntry, formatHead, parseHead } from './format.ts'
import { openBackup, openValidBackup } from './reader.ts'
import { writeWholeFile } from './whole-file.ts'

const VALUES: Readonly<Record<string, Input>> = {
  a: 2n ** 63n - 1n,
  'a\u2028\n"': -(2n ** 63n),
  b: [float(4), float(1e300), 0.1, 4, null, true, ''],
  c: Uint8Array.from([0, 255, 10]),
  d: { $bytes: 'AAAA', ...JSON.parse('{"__proto__":1}') },
  e: { $bytes: 'AAAA' },
  // These two keys are listed in the store's key order. Sorting by UTF-16 code unit would reverse them.
  '\uFFFD': 'x'.repeat(100_000),
  '\u{1F600}': '\u{1F600}',
}

let directory: string
let file: string

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'decree-backup-'))
  file = join(directory, 'b.gz')
})

afterEach(() => rmSync(directory, { recursive: true }))

function originOf(index: number): Pick<BackupEntry, 'created' | 'owner'> {
  return { created: index % 3 === 1 ? 9 : 0, owner: index % 3 === 2 ? 'an "owner"' : '' }
}

function entriesOf(values: Readonly<Record<string, Input>>): BackupEntry[] {
  return Object.entries(values).map(([key, value], index) => {
    const expiresMs = index === 1 ? 1_900_000_000_000 : 0
    return {
      slot: 1,
      key,
      value: encodeValue(value, key),
      version: index,
      revision: 10 + index,
      expiresMs,
      ...originOf(index),
    }
  })
}

async function write(values = VALUES, state: Partial<BackupState> = {}): Promise<readonly BackupEntry[]> {
  const entries = entriesOf(values)
  const head = {
    cluster: 'c0ffee',
    slot: 7,
    revision: 20,
    timeMs: 1_800_000_000_123,
    entries: entries.length,
    expires: true,
    tokens: false,
    tracked: true,
    ...state,
  }
  async function* chunks(): AsyncGenerator<BackupPiece> {
    yield { state: head, entries: [] }
    yield { state: undefined, entries: entries.slice(0, 3) }
    yield { state: undefined, entries: entries.slice(3) }
  }
  expect(await writeWholeFile(file, (to) => writeBackup(chunks(), to, () => {}))).toEqual(head)
  return entries
}

async function read(): Promise<readonly PatchEntry[]> {
  const backup = await openBackup(file)
  const entries: PatchEntry[] = []
  for await (const some of backup.read()) entries.push(...some)
  await backup.close()
  return entries
}

/** Writes these lines as a backup, appending a matching trailer unless `trailer` is false. */
function forge(lines: readonly string[], trailer = true): void {
  const text = lines.map((line) => `${line}\n`).join('')
  const sha256 = createHash('sha256').update(text).digest('hex')
  const end = trailer ? `{"entries":${lines.length - 1},"sha256":"${sha256}"}\n` : ''
  writeFileSync(file, gzipSync(text + end))
}

describe('a backup file', () => {
  test('round-trips every value, version and revision', async () => {
    const written = await write()
    expect(await read()).toEqual(written.map(({ slot: _, ...entry }) => entry))
    const { head, trailer, close } = await openBackup(file)
    await close()
    const state = { cluster: 'c0ffee', slot: 7, revision: 20, timeMs: 1_800_000_000_123 }
    expect(head).toEqual({ ...state, expires: true, tokens: true, tracked: true })
    expect(trailer.entries).toBe(written.length)
  })

  test('uses format 5 if it contains modules', () => {
    const head = {
      cluster: 'c',
      slot: 1,
      revision: 1,
      timeMs: 1,
      expires: true,
      tokens: true,
      tracked: true,
      modules: true,
    }
    expect(formatHead(head)).toContain('"format":5')
    expect(parseHead(formatHead(head))).toEqual(head)
  })

  test('may have no entries', async () => {
    await write({})
    expect(await read()).toEqual([])
  })

  test('consists of JSON lines that other tools can read', async () => {
    await write({ k: { n: 1 }, lease: 1 })
    const [head, entry, lease, trailer] = gunzipSync(readFileSync(file)).toString().split('\n')
    expect(JSON.parse(head!)).toMatchObject({ decree: 'backup', format: 4, time: '2027-01-15T08:00:00.123Z' })
    expect(entry).toBe('{"key":"k","value":{"n":1},"version":0,"revision":10}')
    expect(lease).toBe('{"key":"lease","value":1,"version":1,"revision":11,"expires":1900000000000,"created":9}')
    expect(JSON.parse(trailer!)).toMatchObject({ entries: 2 })
  })

  test('is rejected if it is truncated at any offset', async () => {
    await write({ a: 1, b: 'x' })
    const whole = readFileSync(file)
    for (let length = 0; length < whole.length; length += 1) {
      writeFileSync(file, whole.subarray(0, length))
      await expect(openBackup(file), `${length} bytes`).rejects.toThrow(/^\S+ is incomplete: [^\n.]+$/)
    }
  })

  test('is rejected if any byte is corrupted, except for gzip metadata', async () => {
    await write({ a: 1, b: 'x' })
    const whole = readFileSync(file)
    // The offsets of the gzip header's informational fields: the time, the extra flags and the OS. Corrupting these
    // bytes does not affect the backup.
    const meaningless = [4, 5, 6, 7, 8, 9]
    for (let at = 0; at < whole.length; at += 1) {
      const changed = Buffer.from(whole)
      changed.writeUInt8(changed.readUInt8(at) ^ 0xff, at)
      writeFileSync(file, changed)
      const opened = openBackup(file).then(({ close }) => close())
      if (meaningless.includes(at)) await opened
      else await expect(opened, `byte ${at}`).rejects.toThrow(/^\S+ is [^\n.]+$/)
    }
  })

  const HEAD = '{"decree":"backup","format":1,"cluster":"c","slot":1,"revision":9,"time":"2027-01-15T08:00:00.000Z"}'
  const A = '{"key":"a","value":1,"version":0,"revision":3}'

  test('is accepted if it is handwritten and valid', async () => {
    forge([HEAD, A, A.replace('"a"', '"b"')])
    expect((await read()).map(({ key }) => key)).toEqual(['a', 'b'])
  })

  test.each([
    ['a newer format', [HEAD.replace('"format":1', '"format":7')], 'is a backup in format 7, which is unsupported'],
    ['no header', ['{"key":"a"}'], 'is not a backup'],
    ['invalid JSON', [HEAD, 'a,b'], 'line 2 is not a valid entry'],
    ['a duplicate key', [HEAD, A, A], 'line 3 has a key that is out of order'],
    ['an empty key', [HEAD, A.replace('"a"', '""')], 'line 2 has a key that must not be empty'],
    ['no value', [HEAD, A.replace('"value":1,', '')], 'line 2 has no value'],
    ['a negative version', [HEAD, A.replace('"version":0', '"version":-1')], 'line 2 has no version'],
    ['a fractional revision', [HEAD, A.replace('"revision":3', '"revision":3.5')], 'line 2 has no revision'],
    [
      'a string with a fractional revision',
      [HEAD, A.replace('1,', '"s",').replace('3', '3.0')],
      'line 2 has no revision',
    ],
    [
      'a string with an unsafe revision',
      [HEAD, A.replace('1,', '"s",').replace('3', '9007199254740993')],
      'line 2 has no revision',
    ],
    ['a lone surrogate', [HEAD, A.replace('1,', '"\\ud800",')], 'line 2 is invalid: its value is a string with a lone'],
    ['a line after the trailer', [HEAD, '{"entries":0,"sha256":""}', A], 'line 3 follows the end'],
    ['too few entries', [HEAD, '{"entries":1,"sha256":""}'], 'it has 0 of 1 entries'],
    ['a wrong checksum', [HEAD, '{"entries":0,"sha256":""}'], 'its checksum does not match'],
  ])('is rejected if it has %s', async (_, lines, why) => {
    forge(lines, !lines.some((line) => line.startsWith('{"entries"')))
    await expect(openValidBackup(file)).rejects.toThrow(why)
  })

  test('needs an undo if an invalid entry stops its restore after the first chunk', async () => {
    const valid = Array.from({ length: 30_000 }, (_, n) => A.replace('"a"', `"a${100_000 + n}"`))
    const accept = async ({ from, patch }: RestoreRequest) => from + Patch.decode(patch).entries.length
    let rejection = new DecreeError('invalid_argument', 'these entries cannot be restored: "a" has no value.', {
      subject: BACKUP_ENTRY_SUBJECT,
    })
    const rejectLater = (request: RestoreRequest) => (request.from === 0 ? accept(request) : Promise.reject(rejection))
    forge([HEAD, ...valid, A])
    await expect(restoreFile(file, {}, accept)).rejects.toThrow(/line 30002 has a key .*backup\. The .*restore --undo/)
    await expect(restoreFile(file, {}, rejectLater)).rejects.toThrow(/has no value\. The .*restore --undo/)
    rejection = new DecreeError('invalid_argument', 'other words.', { subject: 'backup entry' })
    await expect(restoreFile(file, {}, rejectLater)).rejects.toThrow(/other words\. The .*restore --undo/)
    forge([HEAD, A, A])
    await expect(restoreFile(file, {}, accept)).rejects.toThrow(/use another backup$/)
  })

  test('is rejected without parsing if an entry was changed', async () => {
    forge([HEAD, A])
    writeFileSync(file, gzipSync(gunzipSync(readFileSync(file)).toString().replace('"value":1', '"value":2')))
    await expect(openBackup(file)).rejects.toThrow('its checksum does not match')
  })

  test('reports its keys, and whether it has owners, while it is verified', async () => {
    await write()
    const keys: string[] = []
    const backup = await openBackup(file, { onKey: (key) => keys.push(key) })
    await backup.close()
    expect(keys).toEqual(Object.keys(VALUES))
    expect(backup.mayHaveOwners).toBe(true)
  })

  test.each([
    ['text', Buffer.from('key,value\n')],
    ['zeros', gzipSync(Buffer.alloc(20 * 2 ** 20))],
  ])('is rejected if it contains only %s', async (_, bytes) => {
    writeFileSync(file, bytes)
    await expect(openBackup(file)).rejects.toThrow(`${file} is not a backup; specify a file written by`)
  })

  test('is rejected if the path does not exist or is a directory', async () => {
    await expect(openBackup(file)).rejects.toThrow(`${file} cannot be read: no such file or directory`)
    await expect(openBackup(directory)).rejects.toThrow(`${directory} cannot be read: illegal operation on a directory`)
  })
})

function end(to: Writable, text: string): Promise<void> {
  return new Promise((resolve) => to.end(text, () => resolve()))
}

describe('writeWholeFile', () => {
  test('replaces the old file atomically with one that only its owner can read', async () => {
    await writeWholeFile(file, (to) => end(to, 'old'))
    await writeWholeFile(file, async (to) => {
      await end(to, 'new')
      expect(readFileSync(file, 'utf8')).toBe('old')
    })
    expect(readFileSync(file, 'utf8')).toBe('new')
    expect(statSync(file).mode & 0o777).toBe(0o600)
    expect(readdirSync(directory)).toEqual(['b.gz'])
  })

  test('leaves nothing behind if it fails', async () => {
    const failing = writeWholeFile(file, async (to) => {
      await end(to, 'half')
      throw new Error('no more')
    })
    await expect(failing).rejects.toThrow('no more')
    expect(readdirSync(directory)).toEqual([])
    await expect(write({ a: 1 }, { entries: 2 })).rejects.toThrow('only 1 of 2 entries')
    expect(readdirSync(directory)).toEqual([])
    expect(existsSync(file)).toBe(false)
  })

  test('follows a symbolic link, and never replaces a device or directory', async () => {
    const link = join(directory, 'link')
    writeFileSync(file, 'old')
    symlinkSync(file, link)
    await writeWholeFile(link, (to) => end(to, 'new'))
    expect(readFileSync(file, 'utf8')).toBe('new')
    for (const place of ['/dev/null', directory]) {
      await expect(writeWholeFile(place, async () => {})).rejects.toThrow(/it is (a directory|not a regular file)/)
    }
  })
})

test('a backup that is changed after it was opened fails its checksum', async () => {
  await write({ a: 'before', b: 'x'.repeat(600_000), c: 1 })
  const backup = await openBackup(file)
  writeFileSync(file, gzipSync(gunzipSync(readFileSync(file)).toString().replace('before', 'behind')))
  const read = async () => {
    for await (const _ of backup.read());
  }
  await expect(read().finally(backup.close)).rejects.toThrow('its checksum does not match')
})

test('the fast path for entries agrees with the general parser on damaged lines', () => {
  const parse = (line: string) => {
    try {
      return new EntryLines(`${line}\n1,"version":1,"revision":1}\n`).entry(0, line.length, '')
    } catch (error) {
      return String(error)
    }
  }
  const lines = entriesOf({ n: null, '\0x': float(0), é: { a: 'b' } }).map((entry) => formatEntry(entry).trim())
  for (const line of lines)
    for (let at = 0; at <= line.length; at++)
      for (const insert of ['', ...'"\\-0.}\t', '\\ud800'])
        for (const rest of [line.slice(at), insert === '' ? '' : line.slice(at + 1)]) {
          const damaged = line.slice(0, at) + insert + rest
          // A leading space avoids the fast path.
          expect(JSON.stringify(parse(damaged)), damaged).toBe(JSON.stringify(parse(` ${damaged}`)))
        }
})
