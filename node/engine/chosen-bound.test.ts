import { expect, it } from 'vitest'
import type { Config } from '../core/index.ts'
import { ChosenBound } from './chosen-bound.ts'

const [A, B, C, D] = ['a', 'b', 'c', 'd'].map((letter) => letter.repeat(16)) as [string, string, string, string]

const config = (version: number, ...ids: readonly string[]): Config => ({
  cluster: 'c',
  version,
  members: ids.map((id) => ({ id, address: `${id}:1` })),
})
const THREE = config(1, A, B, C)

function pong(from: string, sentAtMs: number, slot: number, version = 1) {
  const accepted = { acceptedSlot: slot, configVersion: version }
  return { cluster: 'c', from, to: A, sentAtUs: sentAtMs * 1_000, clockMs: 0, response: [], ...accepted }
}

it('returns the highest accepted slot among a majority that includes this node', () => {
  const bound = new ChosenBound()
  bound.begin(THREE, 100)
  expect(bound.read(THREE, A, 7, 101)).toBeNull()
  bound.onPong(pong(B, 101, 9))
  expect(bound.read(THREE, A, 7, 102)).toBe(9)
  expect(bound.read(THREE, A, 12, 102)).toBe(12)
})

it('ignores responses to pings that were sent before it started', () => {
  const bound = new ChosenBound()
  bound.begin(THREE, 100)
  bound.onPong(pong(B, 100, 9))
  expect(bound.read(THREE, A, 7, 102)).toBeNull()
})

it('ignores non-members, and old versions that do not report their accepted slot', () => {
  const bound = new ChosenBound()
  bound.begin(THREE, 100)
  bound.onPong(pong(B, 101, 9, 0))
  bound.onPong(pong(D, 101, 9))
  expect(bound.read(THREE, A, 7, 102)).toBeNull()
})

it('waits while a member has a newer configuration, and starts over once this node has it too', () => {
  const bound = new ChosenBound()
  const later = config(2, A, B, C, D)
  bound.begin(THREE, 100)
  bound.onPong(pong(B, 101, 9, 2))
  expect(bound.read(THREE, A, 7, 102)).toBeNull()
  expect(bound.read(later, A, 7, 103)).toBeNull()
  bound.onPong(pong(B, 103, 9, 2))
  bound.onPong(pong(C, 104, 10, 2))
  expect(bound.read(later, A, 7, 105)).toBeNull()
  bound.onPong(pong(B, 104, 11, 2))
  expect(bound.read(later, A, 7, 105)).toBe(11)
})
