import { expect, test } from 'vitest'
import { drawTimeline } from '../plot.ts'
import { checkGrowth, checkRate, type Recording, timelineOf } from './archive-samples.ts'

type Curve = (atSeconds: number) => number
type Curves = Partial<Record<'memory' | 'files' | 'cpu' | 'rate' | 'lag', Curve>>

function recordingOf({ memory, files, cpu, rate, lag }: Curves): Recording {
  const samples = Array.from({ length: 1_080 }, (_, n) => {
    const atSeconds = 5 * (n + 1)
    const at = (curve: Curve | undefined) => curve?.(atSeconds) ?? 1
    const usage = { memoryBytes: 2e8 * at(memory), cpuUs: 1e6 * at(cpu) }
    const archive = n === 500 ? null : { live: 90_000, archived: 1_500 * n, lagSeconds: at(lag) }
    const nodes = [{ ...usage, fileBytes: 1e8 * at(files) }]
    return { atSeconds, seconds: 5, transfers: 1_500 * at(rate), nodes, mirror: usage, archive }
  })
  const kills = [{ name: 'leader', atSeconds: 1_000 }]
  return { machine: '', seconds: 5_400, rate: 300, retentionSeconds: 300, kills, samples }
}

function failuresOf(curves: Curves): string[] {
  const recording = recordingOf(curves)
  return [...checkGrowth(recording), ...checkRate(recording)].flatMap(({ text, isMet }) => (isMet ? [] : text))
}

const sawtooth =
  (period: number, phase = 0) =>
  (at: number) =>
    1 + (0.4 * ((at + phase) % period)) / period
const growing = (share: number) => (at: number) => 1 + (share * Math.max(0, at - 3_600)) / 1_800

test('a sawtooth, a rotating leader and a spike do not count as growth, in any phase', () => {
  for (let phase = 0; phase < 540; phase += 20) {
    const memory = (at: number) => ((at + phase) % 540 < 180 ? 1.4 : 1)
    const cpu = (at: number) => (at === 5_400 ? 4 : 1)
    expect(failuresOf({ memory, files: sawtooth(220, phase), cpu, lag: sawtooth(70, phase) })).toEqual([])
  }
})

test('growth over the last third fails from 10%, even under a sawtooth', () => {
  expect(failuresOf({ memory: growing(0.09) })).toEqual([])
  expect(failuresOf({ memory: growing(0.11) })).toEqual([expect.stringMatching(/^memory of node 1: .* \+11\.0%$/)])
  expect(failuresOf({ files: (at) => (at > 4_800 ? 1.15 : 1) })).toEqual([expect.stringMatching(/^data files/)])
  const cpu = (at: number) => sawtooth(70)(at) * growing(0.13)(at)
  expect(failuresOf({ cpu })).toEqual([expect.stringMatching(/^CPU time/)])
})

test('a rate is not sustained if the transfers or the archive fall behind', () => {
  expect(failuresOf({ rate: () => 0.97 })).toEqual([expect.stringMatching(/^transfers per second/)])
  for (const lag of [growing(25), () => 60]) expect(failuresOf({ lag })).toEqual([expect.stringMatching(/^lag/)])
})

test('the chart labels its lines and the kills', async () => {
  const svg = await drawTimeline(timelineOf(recordingOf({})))
  for (const text of ['node 1', 'mirror', 'archived', 'leader']) expect(svg).toContain(`>${text}</text>`)
  expect(svg).not.toMatch(/NaN/)
})
