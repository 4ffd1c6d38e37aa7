import { expect, test } from 'vitest'
import { Random } from '../support/random.ts'
import { SEED } from '../support/rounds.ts'
import { EVENTS, runScenario } from './scenario.ts'

test('every query of an archiving mirror sees a state of the model, through each kind of event', async () => {
  const events = new Random(SEED).shuffled(EVENTS)
  expect(await runScenario({ seed: SEED, events, archives: true })).toBeGreaterThan(0)
})
