import { spawn } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { type ParseJob, type ParseOutcome, ProgramCache, parseShape } from '../../lang/index.ts'
import { SEPARATOR } from '../../lang/parse/shape-writer.ts'
import { differentStatements } from '../../lang/testing/large.ts'
import { Parser } from './parser.ts'

const DIST_DIRECTORY = fileURLToPath(new URL('../../dist/', import.meta.url))

/** A program with one long statement. */
const large = (last: string) => `x = ${Array(600).fill('1').join('+')}; put "a" ${last};`

/** A program with many distinct statements. */
const long = (last: string) => `${differentStatements(80)} put "a" ${last};`

/** Returns the job that the parser thread would receive for the program `text`. */
function jobOf(text: string): ParseJob {
  const prepared = new ProgramCache(1_000_000).prepare(text)
  if (!('shape' in prepared)) throw new Error('the program is too small to need a parse job')
  return prepared
}

describe('Parser', () => {
  const deaths: unknown[] = []
  let parser: Parser

  beforeEach(() => {
    deaths.length = 0
    parser = new Parser((error) => deaths.push(error))
  })

  afterEach(() => parser.close())

  const parse = (job: ParseJob) => new Promise<ParseOutcome | null>((done) => parser.parse(job, done))

  it('returns the same outcome as parsing on the main thread, for valid and invalid programs', async () => {
    const module = (last: string) => `module m; type T = "a" | "b"; export program p() { ${large(last)} }`
    for (const text of [large('"b"'), large('+'), long('"b"'), long('+'), module('"b"'), module('+')]) {
      const job = jobOf(text)
      expect(await parse(job)).toEqual(parseShape(job))
    }
    expect(deaths).toEqual([])
  })

  it('returns an outcome that the program cache can compile', async () => {
    const cache = new ProgramCache(1_000_000)
    const job = jobOf(large('"b"'))
    const outcome = await parse(job)
    if (outcome === null) throw new Error('the parser thread died')
    const program = cache.finish(large('"b"'), job, outcome)
    const { writes } = program.run({ revision: 0, get: () => undefined, scan: () => [] }, new Map())
    expect(writes.get('a')?.value).toBe('b')
    expect('shape' in cache.prepare(large('"c"'))).toBe(false)
  })

  it('reports a thread crash, completes the job with null, and accepts the next job', async () => {
    // Crash the parser thread with extremely deep nesting. Normally such a program is rejected before it reaches the
    // parser.
    expect(await parse({ type: 'parse', shape: ['return', ...Array(100_000).fill('(')].join(SEPARATOR) })).toBeNull()
    expect(deaths).toHaveLength(1)
    const job = jobOf(large('"b"'))
    expect(await parse(job)).toMatchObject({ type: 'tree' })
  })

  it('runs one job at a time', async () => {
    const job = jobOf(large('"b"'))
    const first = parse(job)
    expect(() => parser.parse(job, () => undefined)).toThrow('a second job')
    expect(await first).toMatchObject({ type: 'tree' })
  })

  it('does not call back after it is closed', async () => {
    let hasResponse = false
    for (const text of [large('"b"'), long('"b"')]) {
      parser.parse(jobOf(text), () => {
        hasResponse = true
      })
      await parser.close()
    }
    expect(await parse(jobOf(large('"b"')))).toMatchObject({ type: 'tree' })
    expect({ hasResponse, deaths }).toEqual({ hasResponse: false, deaths: [] })
  })

  it('does not keep the process alive', async () => {
    const script = `
      import { Parser } from '${DIST_DIRECTORY}node/parser/parser.js'
      import { ProgramCache } from '${DIST_DIRECTORY}lang/index.js'
      const job = new ProgramCache(1e6).prepare(${JSON.stringify(large('"b"'))})
      const parser = new Parser(() => {})
      const alive = setTimeout(() => {}, 60_000)
      parser.parse(job, (outcome) => {
        process.stdout.write(outcome.type)
        parser.parse(job, () => {})
        clearTimeout(alive)
      })`
    const child = spawn(process.execPath, ['--input-type=module', '-e', script])
    let output = ''
    for (const stream of [child.stdout, child.stderr]) {
      stream.on('data', (data: Buffer) => {
        output += String(data)
      })
    }
    const status = await new Promise((resolve) => child.on('close', resolve))
    expect({ output, status }).toEqual({ output: 'tree', status: 0 })
  })
})
