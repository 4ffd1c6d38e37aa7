import { expect, it } from 'vitest'
import { pack, type Spent, unpack } from './spent.ts'

it.each<Spent>([
  { ballots: 31, crashes: 0, reads: 31, syncs: 0, collects: 15, answered: 0, candidateBits: 7 },
  { ballots: 0, crashes: 31, reads: 0, syncs: 31, collects: 0, answered: 31, candidateBits: 0 },
])('the counters survive being packed into 32 bits and unpacked: %o', (spent) => {
  expect(unpack(pack(spent))).toEqual(spent)
  // The explorer stores the packed value in an Int32Array.
  expect(unpack(Int32Array.of(pack(spent))[0] as number)).toEqual(spent)
})
