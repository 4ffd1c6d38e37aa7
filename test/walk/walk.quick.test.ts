import { expect, it } from 'vitest'
import { Walk } from '../walk/walk.ts'

it('in random walks of the Paxos core, each slot has one chosen decree on a majority, and the nodes converge', () => {
  let chosen = 0
  for (let seed = 1; seed <= 200; seed += 1) {
    try {
      chosen += new Walk(seed, 3).run(3_000).chosen
    } catch (error) {
      throw new Error(`seed ${seed}`, { cause: error })
    }
  }
  expect(chosen).toBeGreaterThan(1_000)
})
