import { describe, expect, it } from 'vitest'
import { Patch as WirePatch } from '../../../proto/gen/decree/v1/record.ts'
import { decodePatch, encodePatch, type Patch } from './patch.ts'

describe('a patch', () => {
  const patch: Patch = {
    revision: 2 ** 52,
    timeMs: 1_800_000_000_000,
    entries: new Map([
      ['a', { revision: 1, version: 3, value: 'A' }],
      ['gone', { revision: 2, version: 0, value: null }],
      ['__proto__', { revision: 2, version: 0, value: ['x', null, 2n ** 63n - 1n] }],
      ['lease', { revision: 2, version: 0, value: 1n, expiresMs: 1_800_000_010_000 }],
    ]),
    sessions: new Map([
      ['s1', { dropped: false, acked: 3, results: new Map([[3, new Uint8Array([1, 2])]]) }],
      ['s2', { dropped: true, acked: 0, results: new Map() }],
    ]),
    replaced: [['a', { revision: 1, version: 2, value: 'before' }]],
    isWhole: true,
  }

  it('round-trips through encoding', () => {
    expect(decodePatch(encodePatch(patch))).toEqual(patch)
  })

  it('shares no memory with the buffer it was decoded from', () => {
    const bytes = encodePatch(patch)
    const read = decodePatch(bytes)
    bytes.fill(0)
    expect(read).toEqual(patch)
  })

  it('has no values or results that keep a much larger buffer alive', () => {
    const values = [new Uint8Array(2_000), ['x'.repeat(2_000)]]
    const entries = new Map(values.map((value, n) => [`k${n}`, { revision: 1, version: 0, value }]))
    const read = decodePatch(encodePatch({ ...patch, entries }))
    const views = [
      read.entries.get('k0')!.value as Uint8Array,
      (read.entries.get('k1')!.value as unknown as { bytes: Uint8Array }).bytes,
      read.sessions.get('s1')!.results.get(3)!,
    ]
    for (const { buffer, length } of views) expect(buffer.byteLength).toBeLessThan(length + 32)
  })

  it('is rejected if its format is unknown', () => {
    const bytes = WirePatch.encode({ ...WirePatch.decode(encodePatch(patch)), format: 13 }).finish()
    expect(() => decodePatch(bytes)).toThrow('a patch of format 13; this node reads formats up to 12')
  })

  it('is rejected if it is empty or malformed', () => {
    expect(() => decodePatch(new Uint8Array())).toThrow('format 0')
    expect(() => decodePatch(new Uint8Array([0xff]))).toThrow()
  })
})
