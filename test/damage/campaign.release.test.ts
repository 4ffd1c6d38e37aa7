import { expect, it } from 'vitest'
import { projectRoot } from '../support/commands.ts'
import { rounds } from '../support/rounds.ts'
import { runCampaign, type Trial } from './campaign.ts'

const CAMPAIGN_MS = 900_000

it.each([
  {
    fact: 'a cluster hides and repairs the damage on one node',
    nodes: 3,
    trials: rounds(60, 10),
    reaches: 'corrected',
  },
  { fact: 'a cluster repairs one node that is damaged in three places', nodes: 3, places: 3, trials: rounds(20, 3) },
  { fact: 'a member rejoins after large damage', nodes: 3, large: true, trials: rounds(12, 2), reaches: 'rebuilt' },
  {
    fact: 'a single node loses nothing to a flipped bit or a bad page',
    nodes: 1,
    trials: rounds(40, 6),
    reaches: 'corrected',
  },
  {
    fact: 'a salvage names what a single node has lost, and saves the rest',
    nodes: 1,
    large: true,
    trials: rounds(12, 2),
    reaches: 'salvaged',
  },
])('$fact', { timeout: CAMPAIGN_MS }, async (options) => {
  const trials: Trial[] = []
  for await (const trial of runCampaign({ ...options, seed: 1, checkout: projectRoot() })) {
    expect(trial.isFailure, trial.description).toBe(false)
    trials.push(trial)
  }
  const live = trials.filter(({ damages }) => damages.some(({ hit }) => hit.length > 0))
  expect(live.length).toBeGreaterThanOrEqual(options.trials / 2)
  if (options.reaches !== undefined) expect(trials.map(({ outcome }) => outcome)).toContain(options.reaches)
})
