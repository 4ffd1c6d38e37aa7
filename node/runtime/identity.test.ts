import { describe, expect, it } from 'vitest'
import type { Config } from '../core/index.ts'
import { checkMembership, newIdentity } from './identity.ts'

const CONFIG: Config = {
  cluster: 'c',
  version: 1,
  members: ['a:1', 'b:1', 'c:1'].map((address, index) => ({ id: `000000000000000${index}`, address })),
}

describe('checkMembership', () => {
  function check(...addresses: string[]): string[] {
    const warnings: string[] = []
    const nothing = () => undefined
    const log = {
      debug: nothing,
      info: nothing,
      error: nothing,
      warn: (_: object, said: string) => warnings.push(said),
    }
    checkMembership(CONFIG, { id: '0000000000000000', address: 'a:1' }, { address: 'a:1', addresses, log })
    return warnings
  }

  it('accepts the stored members in any order', () => {
    expect(check('c:1', 'a:1', 'b:1')).toEqual([])
  })

  it('throws if the list has an unknown address and none of the stored peers', () => {
    expect(() => check('a:1', 'x:1')).toThrow(
      /belongs to another cluster: --node-ips lists a:1 x:1, but .* a:1 b:1 c:1/,
    )
  })

  it('accepts a subset of the stored members', () => {
    expect(check('a:1', 'b:1')).toEqual([])
    expect(check('a:1')).toEqual([])
  })

  it('warns and uses the stored members if the list is out of date', () => {
    expect(check('a:1', 'b:1', 'x:1')).toEqual([
      '--node-ips lists a:1 b:1 x:1, but the data belongs to the cluster of a:1 b:1 c:1; using the stored members',
    ])
  })
})

it('an identity has 63 random bits', () => {
  const ids = Array.from({ length: 100 }, newIdentity)
  expect(new Set(ids).size).toBe(100)
  for (const id of ids) expect(id).toMatch(/^[0-7][0-9a-f]{15}$/)
})
