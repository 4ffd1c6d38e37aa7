import { spawnSync } from 'node:child_process'
import { closeSync, constants, mkdtempSync, openSync, readFileSync, readSync, rmSync, writeSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, describe, expect, it, vi } from 'vitest'
import { openLog } from './log.ts'
import { LogOutput, writerTo } from './log-output.ts'

/** A fake log file whose disk fills up after `room` more bytes. */
class File {
  text = ''
  room = Number.POSITIVE_INFINITY
  code = 'ENOSPC'
  rejections = 0

  readonly output = new LogOutput((bytes, offset) => {
    if (this.room === 0) {
      this.rejections += 1
      throw Object.assign(new Error(this.code), { code: this.code })
    }
    const taken = Buffer.from(bytes).subarray(offset, offset + this.room)
    this.room -= taken.length
    this.text += taken
    return taken.length
  })
}

describe.each([
  ['json', /"lines":2,"why":"ENOSPC","msg":"log lines were dropped"/],
  ['pretty', /WARN: log lines were dropped {2}lines=2 {2}why=ENOSPC$/],
] as const)('a log in %s format', (logFormat, loss) => {
  it('drops lines while the disk is full, then completes the torn line and reports the loss', async () => {
    const file = new File()
    const log = await openLog({ address: '127.0.0.1:50051', logLevel: 'info', logFormat }, file.output)
    log.info('first')
    file.room = 10
    for (const line of ['second', 'third']) log.error({ slot: 1 }, line)
    file.room = Number.POSITIVE_INFINITY
    log.info('fourth')
    log.info('fifth')
    const lines = file.text.trimEnd().split('\n')
    const sentences = [/first/, /second/, /fourth/, loss, /fifth/]
    expect(lines).toEqual(sentences.map((sentence) => expect.stringMatching(sentence)))
  })
})

describe('LogOutput', () => {
  it('waits briefly on a full pipe, but does not wait again until a write succeeds', () => {
    const file = new File()
    file.code = 'EAGAIN'
    file.room = 0
    file.output.write('lost\n')
    expect(file.rejections).toBeGreaterThan(5)
    const before = file.rejections
    file.output.write('lost, too\n')
    expect(file.rejections).toBe(before + 1)
    file.room = 100
    file.output.write('read\n')
    expect(file.text).toBe('read\n')
  })

  it('keeps audit lines and log lines whole and in order while the pipe is full', async () => {
    const file = new File()
    Object.assign(file, { code: 'EAGAIN', room: 3 })
    const appended = file.output.append('audit 1\naudit 2\n')
    file.output.write('log\n')
    file.room = 100
    await appended
    expect(file.text).toBe('audit 1\naudit 2\nlog\n')
  })

  it('silently drops lines after the reader has closed the pipe', () => {
    const file = new File()
    file.code = 'EPIPE'
    file.room = 0
    expect(() => file.output.write('to nobody\n')).not.toThrow()
  })

  describe('with a stalled reader', () => {
    afterEach(() => vi.useRealTimers())

    it('reports the number of dropped lines once reading resumes, even if nothing else is logged', () => {
      vi.useFakeTimers()
      const file = new File()
      Object.assign(file, { code: 'EAGAIN', room: 0 })
      file.output.onResumed = (lost, why) => file.output.write(`lost ${lost} for ${why}\n`)
      for (const line of ['a\n', 'b\n', 'c\n']) file.output.write(line)
      const before = file.rejections
      vi.advanceTimersByTime(5_000)
      // `LogOutput` makes one write attempt per second, so five seconds add five failed writes.
      expect(file.rejections).toBe(before + 5)
      file.room = 100
      vi.advanceTimersByTime(1_000)
      expect(file.text).toBe('lost 3 for EAGAIN\n')
      vi.advanceTimersByTime(5_000)
      expect(file.text).toBe('lost 3 for EAGAIN\n')
    })
  })
})

// Linux is the only platform on which `writerTo` can reopen a pipe in non-blocking mode.
if (process.platform === 'linux') {
  it('a full pipe fails a write immediately, but remains blocking for other processes', () => {
    const directory = mkdtempSync(join(tmpdir(), 'decree-pipe-'))
    const path = join(directory, 'pipe')
    spawnSync('mkfifo', [path])
    const pipe = openSync(path, constants.O_RDWR)
    try {
      const flags = () => readFileSync(`/proc/self/fdinfo/${pipe}`, 'utf8').match(/flags:\s*(\d+)/)?.[1]
      const before = flags()
      const write = writerTo(pipe)
      const page = Buffer.alloc(4096, 'x')
      expect(() => {
        for (;;) write(page, 0)
      }).toThrow(/EAGAIN/)
      expect(flags()).toBe(before)
      readSync(pipe, page)
      expect(writeSync(pipe, 'of another process')).toBe(18)
    } finally {
      closeSync(pipe)
      rmSync(directory, { recursive: true })
    }
  })
}
