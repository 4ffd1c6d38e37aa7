import { expect, it } from 'vitest'
import { projectRoot } from '../support/commands.ts'
import { rounds } from '../support/rounds.ts'
import { runCampaign } from './campaign.ts'

const CAMPAIGN_MS = 900_000

it.each([
  { fact: 'a cluster hides and repairs the damage on one node', nodes: 3, trials: rounds(60, 10) },
  { fact: 'a damaged single node gives no wrong answer', nodes: 1, trials: rounds(20, 3) },
])('$fact', { timeout: CAMPAIGN_MS }, async ({ nodes, trials }) => {
  let live = 0
  for await (const { isFailure, description, damage } of runCampaign({
    nodes,
    trials,
    seed: 1,
    checkout: projectRoot(),
  })) {
    expect(isFailure, description).toBe(false)
    if (damage?.isLive) live += 1
  }
  expect(live).toBeGreaterThanOrEqual(trials / 2)
})
