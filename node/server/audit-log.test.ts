import { expect, it, vi } from 'vitest'
import { AuditLog } from './audit-log.ts'

const WRITE = {
  timeMs: 0,
  revision: 1,
  token: 'a',
  program: null,
  isStored: false,
  keys: ['k'],
  deleted: [],
  isUnknown: false,
}

function open() {
  const append = vi.fn(async (_text: string) => {})
  const warn = vi.fn()
  const lastLines = () =>
    append.mock
      .lastCall![0].trim()
      .split(/[\n\r\u0085\u2028]/)
      .map((line) => JSON.parse(line))
      .filter((line) => !line.audit)
  const log = new AuditLog({ append }, { warn }, null)
  log.begin()
  return { log, append, warn, lastLines }
}

it('a key cannot forge a line', async () => {
  const { log, lastLines } = open()
  const keys = ['"]}\n{"token":"ops"}\r\u0085\u2028']
  log.add({ ...WRITE, keys })
  await log.close()
  expect(lastLines()).toEqual([
    { time: '1970-01-01T00:00:00.000Z', revision: 1, token: 'a', program: null, keys, sequence: 1 },
  ])
})

it('counts the lines that a full disk has lost, without waiting for another write', async () => {
  const { log, append, warn, lastLines } = open()
  append.mockRejectedValueOnce(new Error('full'))
  log.add(WRITE)
  await vi.waitFor(() => expect(lastLines()).toMatchObject([{ lost: 1 }]), 5_000)
  expect(log.lostMs).toBeGreaterThan(0)
  expect(warn).toHaveBeenCalledOnce()
})

it('drops the lines that exceed its memory limit', async () => {
  const { log, lastLines } = open()
  for (let n = 0; n < 20; n += 1) log.add({ ...WRITE, keys: ['k'.repeat(2 ** 20)] })
  await log.close()
  expect(lastLines()[0]).toMatchObject({ lost: 4 })
})
