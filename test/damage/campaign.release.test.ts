import { expect, it } from 'vitest'
import { projectRoot } from '../support/commands.ts'
import { rounds } from '../support/rounds.ts'
import { runCampaign } from './campaign.ts'

const CAMPAIGN_MS = 900_000

const REPAIRS = 'a cluster hides and repairs the damage on one node'

it.each([
  { fact: REPAIRS, nodes: 3, pageBytes: 4096, trials: rounds(60, 10) },
  { fact: REPAIRS, nodes: 3, pageBytes: 16_384, trials: rounds(12, 2) },
  { fact: REPAIRS, nodes: 3, pageBytes: 65_536, trials: rounds(12, 2) },
  { fact: `${REPAIRS}'s header or free list`, nodes: 3, pageBytes: 4096, metadata: true, trials: rounds(20, 3) },
  { fact: `${REPAIRS} in three places at once`, nodes: 3, pageBytes: 4096, places: 3, trials: rounds(20, 3) },
  { fact: 'a damaged single node gives no wrong answer', nodes: 1, pageBytes: 4096, trials: rounds(20, 3) },
])('$fact, with pages of $pageBytes bytes', { timeout: CAMPAIGN_MS }, async (options) => {
  let live = 0
  for await (const { isFailure, description, damages } of runCampaign({
    ...options,
    seed: 1,
    checkout: projectRoot(),
  })) {
    expect(isFailure, description).toBe(false)
    if (damages.some(({ isLive }) => isLive)) live += 1
  }
  expect(live).toBeGreaterThanOrEqual(options.trials / 2)
})
