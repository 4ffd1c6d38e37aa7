import { spawn } from 'node:child_process'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { describe, expect, it } from 'vitest'
import { rounds } from '../support/rounds.ts'
import { buildMutants } from './mutate.ts'
import { Series } from './series.ts'
import type { WitnessName } from './witness.ts'

const PROJECT = fileURLToPath(new URL('../../', import.meta.url))
const BUILD = join(PROJECT, 'dist')

interface CommandResult {
  readonly output: string
  readonly status: number | null
}

/** Runs the simulator CLI. `directory` contains the compiled code to run. */
function simulate(directory: string, options: readonly string[]): Promise<CommandResult> {
  return new Promise((resolve, reject) => {
    const child = spawn(process.execPath, [join(directory, 'test/sim/main.js'), ...options], { cwd: PROJECT })
    let output = ''
    for (const stream of [child.stdout, child.stderr]) {
      stream.on('data', (data: Buffer) => {
        output += String(data)
      })
    }
    child.on('error', reject)
    child.on('close', (status) => resolve({ output, status }))
  })
}

// A seed can take over a minute while it shares the cores with the clusters of other tests.
describe('a simulated cluster', { timeout: 300_000 }, () => {
  const seeds = Array.from({ length: rounds(5, 1) }, (_, index) => String(index + 1))
  const runs = ['3', '5'].flatMap((nodes) => seeds.map((seed) => [nodes, seed] as const))

  it.each(runs)('of %s nodes produces the same events in every process that runs seed %s', async (nodes, seed) => {
    const options = ['--nodes', nodes, '--from', seed, '--seeds', '1', '--hashes']
    const [one, other] = await Promise.all([simulate(BUILD, options), simulate(BUILD, options)])
    expect(one.status).toBe(0)
    expect(one.output.trim().split('\n')).toHaveLength(1)
    expect(other.output).toBe(one.output)
  })

  it('diverges when the run is nondeterministic', async () => {
    const { directory, remove } = await buildMutants(PROJECT, [
      {
        name: 'a nondeterministic timeout',
        changes: [
          { file: 'node/core/state.ts', from: 'const fraction = (', to: 'const fraction = Math.random() || (' },
        ],
      },
    ])
    try {
      const options = ['--seeds', String(rounds(4, 1)), '--workers', '1', '--hashes']
      const [one, other] = await Promise.all([simulate(directory, options), simulate(directory, options)])
      expect(other.output).not.toBe(one.output)
    } finally {
      remove()
    }
  })

  it('prints a command that reproduces a failure', async () => {
    const { directory, remove } = await buildMutants(PROJECT, [
      {
        name: 'quorum of one less than a majority',
        changes: [
          { file: 'node/core/types.ts', from: 'config.members.length / 2) + 1', to: 'config.members.length / 2)' },
        ],
      },
    ])
    try {
      const { output, status } = await simulate(directory, ['--seeds', '20', '--workers', '1'])
      expect(status).toBe(1)
      const [, seed = ''] = /replay: npm run sim -- --nodes 3 --trace (\d+)/.exec(output) ?? []
      const replayed = await simulate(directory, ['--trace', seed])
      expect(replayed.status).toBe(1)
      expect(replayed.output).toMatch(/n\d starts/)
      expect(replayed.output).toContain(`seed ${seed} FAILED`)
    } finally {
      remove()
    }
  })

  it('detects a mutant with a seed that passes without it', async () => {
    const { output, status } = await simulate(BUILD, ['--mutants', 'A3 skipped'])
    expect(output).toContain('1 of 1 mutants were detected')
    expect(status).toBe(0)
  })

  it.each([
    [['--seeds', 'many'], 'whole number'],
    [['--nodes', '4'], 'Allowed choices'],
    [['--storm'], 'unknown option'],
  ])('rejects invalid arguments: %s', async (options, sentence) => {
    const { output, status } = await simulate(BUILD, options)
    expect(output).toContain(sentence)
    expect(status).toBe(2)
  })
})

describe('a series of runs', () => {
  const passed = (faults: [string, number][], witnesses: [WitnessName, number][], committed: number) => {
    const series = new Series()
    const counted = { simulatedMs: 1, events: 1, slots: 1, isUndecided: false, hash: '', committed }
    series.add({
      type: 'passed',
      result: { seed: 1, ...counted, faults: new Map(faults), witnesses: new Map(witnesses) },
    })
    return series
  }

  it('reports a coverage gap if a kind of fault was never injected', () => {
    expect(passed([], [], 100).gaps).toContain('the fault "crash" was never injected')
    expect(passed([['crash', 1]], [], 100).gaps).not.toContain('the fault "crash" was never injected')
  })

  it('reports a coverage gap if a required event never occurred', () => {
    expect(passed([], [['decree re-proposed', 0]], 100).gaps).toContain('never happened: decree re-proposed')
    expect(passed([], [['decree re-proposed', 1]], 100).gaps).not.toContain('never happened: decree re-proposed')
  })

  it('reports a coverage gap if too few transactions were committed', () => {
    expect(passed([], [], 5).gaps).toContain('only 5 transactions were committed')
  })
})
