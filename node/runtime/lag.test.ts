import { expect, it } from 'vitest'
import { LagMonitor } from './lag.ts'

it('a node is behind until it keeps up with a leader, and again only after a long delay', () => {
  const monitor = new LagMonitor()
  const samples = [
    ['no leader yet', 0, 10, null, true],
    ['still no leader', 250, 10, null, true],
    ['hears what it has missed', 500, 10, 900, true],
    ['copies', 750, 10, 950, true],
    ['has an outdated copy', 20_000, 900, 5_000, true],
    ['has caught up, under load', 20_250, 5_000, 5_050, false],
    ['stalls', 24_000, 5_000, 6_000, false],
    ['recovers', 24_250, 6_000, 6_050, false],
    ['an election', 26_000, 6_050, null, false],
    ['a new leader', 26_250, 6_050, 6_100, false],
    ['stalls for long', 32_000, 6_050, 7_000, true],
  ] as const
  for (const [what, nowMs, complete, chosen, isBehind] of samples) {
    monitor.sample(nowMs, complete, chosen)
    expect(monitor.isBehind, what).toBe(isBehind)
  }
})
