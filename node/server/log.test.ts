import { closeSync, fstatSync, openSync } from 'node:fs'
import { expect, test } from 'vitest'
import { formatLogLine as line, openLog } from './log.ts'
import { LogOutput } from './log-output.ts'
import { isJournal } from './service-manager.ts'

const HEAD = { level: 30, time: 1, pid: 2, hostname: 'h' }

test('the pretty format prints the message followed by its fields', () => {
  expect(line({ ...HEAD, msg: 'listening', address: '127.0.0.1:50051', slots: 7, peers: ['a:1', 'b:2'] })).toBe(
    'listening  address=127.0.0.1:50051  slots=7  peers=a:1,b:2',
  )
})

test('ambiguous values are quoted', () => {
  expect(line({ ...HEAD, msg: 'x', data: './my data', none: '', leader: null })).toBe(
    'x  data="./my data"  none=""  leader=null',
  )
})

test('hashes are shortened', () => {
  expect(line({ ...HEAD, msg: 'x', cluster: 'ab'.repeat(32) })).toBe('x  cluster=abababababab…')
})

test('untrusted text cannot start a new line or move the cursor', () => {
  const message = 'it says\nFATAL: lost'
  const err = { type: 'Error', message, stack: `Error: ${message}\n    at f` }
  expect(line({ ...HEAD, msg: 'a\r\nb', peer: 'x\u001b[2J', err })).toBe(
    'a\\u000d\\u000ab: it says\\u000aFATAL: lost  peer=x\\u001b[2J\nError: it says\\u000aFATAL: lost\n    at f',
  )
})

test("an error's message goes on the log line, and its stack trace below", () => {
  const err = { type: 'Error', message: 'no space left', stack: 'Error: no space left\n    at f' }
  expect(line({ ...HEAD, msg: 'the disk failed', slot: 3, err })).toBe(
    'the disk failed: no space left  slot=3\nError: no space left\n    at f',
  )
})

test('thrown values without a message are still logged', () => {
  expect(line({ ...HEAD, msg: 'failed', err: 'no reason' })).toBe('failed: "no reason"')
  expect(line({ ...HEAD, msg: 'failed', err: { type: 'AggregateError', message: '', code: 'ECONNREFUSED' } })).toBe(
    'failed: ECONNREFUSED',
  )
})

test.each(['pretty', 'json'] as const)(
  "each line has a priority prefix for systemd's journal (%s)",
  async (logFormat) => {
    const written: string[] = []
    const output = new LogOutput(
      (bytes, offset) => written.push(String(bytes.subarray(offset))) && bytes.length - offset,
    )
    const log = await openLog({ address: 'a:1', logLevel: 'debug', logFormat }, output, true)
    log.debug('b')
    log.info('c')
    log.warn('d')
    log.error({ err: new Error('e') }, 'failed')
    log.fatal('f')
    const lines = written.join('').trimEnd().split('\n')
    // Keep only one line per priority. In the `pretty` format, a stack trace produces several lines with the same
    // priority.
    const priorities = new Map(lines.map((each) => [each.slice(0, 3), each]))
    expect([...priorities.keys()]).toEqual(['<7>', '<6>', '<4>', '<3>', '<2>'])
    if (logFormat === 'json')
      expect(JSON.parse(priorities.get('<4>')?.slice(3) ?? '')).toMatchObject({ msg: 'd', node: 'a:1' })
  },
)

test.each(['pretty', 'json'] as const)('no field can forge a line or name the logger (%s)', async (logFormat) => {
  let text = ''
  const output = new LogOutput((bytes) => {
    text += bytes
    return bytes.length
  })
  const log = await openLog({ address: 'a:1', logLevel: 'info', logFormat }, output, false)
  const name = 'x\n\r\u0085\u2028\u202e'
  log.info({ name, caller: name, type: 'Error', stack: name, rights: { read: [name] } }, name)
  expect(text).toMatch(/^[ -~]+\n$/)
  if (logFormat === 'json') expect(JSON.parse(text)).toMatchObject({ name })
  else expect(text).toMatch(/\] INFO: x.* name="x/)
})

test('the journal is recognized by its device and inode numbers', () => {
  const file = openSync(import.meta.filename, 'r')
  const { dev, ino } = fstatSync(file)
  expect(isJournal(file, { JOURNAL_STREAM: `${dev}:${ino}` })).toBe(true)
  // A process can inherit `JOURNAL_STREAM` even though its output does not go to the journal.
  expect(isJournal(file, { JOURNAL_STREAM: `${dev}:${ino + 1}` })).toBe(false)
  expect(isJournal(file, {})).toBe(false)
  closeSync(file)
})
