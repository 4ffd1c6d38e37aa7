import { expect, it } from 'vitest'
import { Pacer } from './pacer.ts'

it('rests only if clients have been active since the previous step', () => {
  const pacer = new Pacer()
  expect([7, 7, 8, 20, 20].map((activity) => pacer.restMs(2, activity))).toEqual([0, 0, 10, 10, 0])
})

it('limits the rest after a slow step', () => {
  const pacer = new Pacer()
  expect([1, 2].map((activity) => pacer.restMs(60_000, activity))).toEqual([0, 250])
})
