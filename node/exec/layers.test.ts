import { expect, test } from 'vitest'
import { decodePatch } from '../store/index.ts'
import { LoneCluster } from './testing/lone-cluster.ts'

test('with watchers, a decree contains every intermediate value of its keys', () => {
  const cluster = new LoneCluster().lead()
  cluster.executor.isWatched = true
  for (const value of ['x', 'y', 'z']) cluster.run(`l${value}`, 1, `put a ${value}`)
  cluster.propose()
  const { entries, replaced = [], isWhole } = decodePatch(cluster.inFlight ?? new Uint8Array())
  expect(isWhole).toBe(true)
  expect([...replaced, ...entries].map(([key, { revision, value }]) => [key, revision, value])).toEqual([
    ['a', 1, 'x'],
    ['a', 2, 'y'],
    ['a', 3, 'z'],
  ])
})

test('without watchers, a decree contains only final values, and records whether any were omitted', () => {
  const cluster = new LoneCluster().lead()
  const wholeness = (...programs: readonly string[]): boolean | undefined => {
    for (const program of programs) cluster.run(`l${program}`, 1, program)
    cluster.propose()
    const { replaced, isWhole } = decodePatch(cluster.inFlight ?? new Uint8Array())
    expect(replaced).toEqual([])
    cluster.choose()
    return isWhole
  }
  expect(wholeness('put a x', 'put b x')).toBe(true)
  expect(wholeness('put a y', 'put a z')).toBe(false)
})
