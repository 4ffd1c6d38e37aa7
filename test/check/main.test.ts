import { spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { does, HistoryBuilder } from './testing/history-builder.ts'

const MAIN = fileURLToPath(new URL('../../dist/test/check/main.js', import.meta.url))

describe('check-history', () => {
  let directory: string

  beforeAll(() => {
    directory = mkdtempSync(join(tmpdir(), 'decree-history-'))
  })

  afterAll(() => {
    rmSync(directory, { recursive: true, force: true })
  })

  function run(story: HistoryBuilder, ...options: readonly string[]) {
    const file = join(directory, 'history.jsonl')
    writeFileSync(file, linesOf(story))
    return spawn([file, ...options])
  }

  function spawn(args: readonly string[], input = '') {
    const { status, stdout, stderr } = spawnSync(process.execPath, [MAIN, ...args], { encoding: 'utf8', input })
    return { status, stdout, stderr }
  }

  const linesOf = (story: HistoryBuilder): string => story.events.map((event) => `${JSON.stringify(event)}\n`).join('')

  const append = does(['append', 'x', 1])
  const valid = new HistoryBuilder().run(0, append).run(1, does(['r', 'x', [1]]))
  const stale = new HistoryBuilder()
    .run(0, append)
    .run(1, does(['r', 'x', []]))
    .run(2, does(['r', 'x', [1]]))

  test('prints a one-line summary of a valid history', () => {
    expect(run(valid)).toEqual({
      status: 0,
      stdout: 'valid: operations 2, committed 2, aborted 0, refused 0, unknown 0, lists 1, appends 1, list reads 1\n',
      stderr: '',
    })
  })

  test('prints the anomaly and its dependency cycle', () => {
    const { status, stdout } = run(stale)
    expect(status).toBe(1)
    expect(stdout.split('\n').slice(0, 4)).toEqual([
      expect.stringMatching(/^INVALID: operations 3/),
      '  append G-single-realtime: these operations have no valid order: line 3 read "x" without what line 1 appended, ' +
        'line 3 began after line 1 had ended',
      '    line 3 before line 1: rw on "x"',
      '    line 1 before line 3: realtime',
    ])
  })

  test('reads standard input, and prints JSON with --json', () => {
    const { status, stdout } = spawn(['-', '--json'], linesOf(stale))
    expect(status).toBe(1)
    expect(JSON.parse(stdout)).toMatchObject({ valid: false, findings: [{ anomaly: 'G-single-realtime' }] })
  })

  test('runs only the selected checker, and fails if it has nothing to check', () => {
    expect(run(stale, '--checker', 'append').status).toBe(1)
    const { status, stdout } = run(stale, '--checker', 'register')
    expect(status).toBe(1)
    expect(stdout).toMatch(/^UNKNOWN: /)
  })

  test('reports invalid arguments or an invalid file in one sentence', () => {
    const file = join(directory, 'broken.jsonl')
    writeFileSync(file, `${linesOf(valid)}{"process":1\n`)
    const refusals: readonly (readonly [readonly string[], RegExp])[] = [
      [[file], /broken\.jsonl: line 5 is not JSON\.\n$/],
      [[join(directory, 'absent')], /absent cannot be read \(ENOENT\)\.\n$/],
      [[file, '--checker', 'none'], /line 5 is not JSON|--checker takes append/],
      [[], /missing required argument/],
    ]
    for (const [args, sentence] of refusals) {
      const { status, stderr } = spawn(args)
      expect({ args, status }).toEqual({ args, status: 2 })
      expect(stderr).toMatch(sentence)
    }
    expect(run(valid, '--checker', 'none')).toMatchObject({ status: 2, stderr: expect.stringContaining('not "none"') })
  })
})
