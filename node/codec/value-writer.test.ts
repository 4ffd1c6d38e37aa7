import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import type { Value } from '../../lang/index.ts'
import { limits } from '../../lang/limits.ts'
import { EntryRow, type PatchEntry as WireEntry, Patch as WirePatch } from '../../proto/gen/decree/v1/record.ts'
import { ServerFrame, Response as WireResponse } from '../../proto/gen/decree/v1/store.ts'
import { Value as WireValue } from '../../proto/gen/decree/v1/value.ts'
import { encodedBy } from '../../proto/wire/encode.ts'
import { rounds } from '../../test/support/rounds.ts'
import { encodeNumbered, encodeResponse, encodeResponseFrame } from '../api/responses.ts'
import { encodeResult } from '../exec/sessions/result-encoding.ts'
import { decodeResults, encodeEntry, encodeResults, withAttributes } from '../store/format/rows.ts'
import { decodePatch, encodePatch, type Patch, type ReplacedEntry } from '../store/index.ts'
import type { Result } from './result.ts'
import { anyText, anyValue } from './testing/any-value.ts'
import { decodeValue, encodeValue } from './testing/wire-value.ts'
import { writeValue } from './value-writer.ts'

const count = fc.oneof(fc.constant(0), fc.maxSafeNat())
const value = anyValue(fc.string({ unit: 'binary', minLength: 100, maxLength: 300 }))
const reads = fc.array(fc.tuple(anyText, value), { maxLength: 4 }).map((pairs) => new Map(pairs))
const result: fc.Arbitrary<Result> = fc.oneof(
  fc.record({ type: fc.constant('committed'), revision: count, reads, value, complete: fc.boolean() }),
  fc.record({ type: fc.constant('aborted'), value, reads }),
  fc.record({
    type: fc.constant('failed'),
    code: fc.constant('overflow'),
    message: anyText,
    outcome: fc.constantFrom('none', 'unknown'),
  }),
)
const positive = fc.maxSafeNat().filter((number) => number > 0)
const entry = fc.record(
  { revision: count, version: count, value, expiresMs: positive, created: positive, owner: anyText.filter(Boolean) },
  { requiredKeys: ['revision', 'version', 'value'] },
)
const keyed = fc.tuple(anyText, entry)
const session = fc.record({
  dropped: fc.boolean(),
  acked: count,
  results: fc.array(fc.tuple(count, fc.uint8Array())).map((pairs) => new Map(pairs)),
})
const patch: fc.Arbitrary<Patch> = fc.record({
  revision: count,
  timeMs: count,
  entries: fc.array(keyed).map((pairs) => new Map(pairs)),
  sessions: fc.array(fc.tuple(anyText, session), { maxLength: 3 }).map((pairs) => new Map(pairs)),
  replaced: fc.array(keyed, { maxLength: 3 }),
  isWhole: fc.boolean(),
})

/** Encodes the patch with generated code. */
function generated({ revision, timeMs, entries, sessions, replaced = [], isWhole = false }: Patch): Uint8Array {
  const all = [...entries, ...replaced]
  const expires = all.some(([, { expiresMs }]) => expiresMs !== undefined)
  const hasUsedTokens = all.some(([key]) => key.startsWith('\0'))
  const storesCreation = all.some(([, { created, owner }]) => created !== undefined || owner !== undefined)
  return WirePatch.encode({
    format: storesCreation ? 4 : hasUsedTokens ? 3 : expires ? 2 : 1,
    revision,
    timeMs,
    entries: Array.from(entries, wireEntry),
    replaced: replaced.map(wireEntry),
    whole: isWhole,
    sessions: Array.from(sessions, ([id, { results, ...session }]) => ({
      id,
      ...session,
      results: encodeResults(results),
    })),
  }).finish()
}

function wireEntry([key, { value, ...entry }]: ReplacedEntry): WireEntry {
  return { expiresMs: 0, created: 0, owner: '', key, ...entry, value: wire(value) }
}

function readByGenerated(bytes: Uint8Array): Patch {
  const { revision, timeMs, entries, sessions, replaced, whole } = WirePatch.decode(bytes)
  const read = ({ key, value, expiresMs, created, owner, ...rest }: WireEntry): ReplacedEntry => {
    const entry = { ...rest, value: value === undefined ? null : decodeValue(value) }
    return [key, withAttributes(entry, expiresMs, created, owner)]
  }
  return {
    revision,
    timeMs,
    entries: new Map(entries.map(read)),
    replaced: replaced.map(read),
    isWhole: whole,
    sessions: new Map(sessions.map(({ id, results, ...rest }) => [id, { ...rest, results: decodeResults(results) }])),
  }
}

function wire(value: Value): Uint8Array | undefined {
  return value === null ? undefined : encodeValue(value)
}

const RUNS = { numRuns: rounds(100, 25) }

describe('the hand-written codec matches the generated code', () => {
  it('encodes a value identically', () => {
    fc.assert(
      fc.property(value, (value) => {
        expect(encodedBy((writer) => writeValue(writer, value))).toEqual(
          WireValue.encode(WireValue.decode(encodeValue(value))).finish(),
        )
      }),
      RUNS,
    )
  })

  it('encodes a result identically', () => {
    fc.assert(
      fc.property(result, (one) => {
        const { whole } = encodeResult(one, Number.POSITIVE_INFINITY)
        expect(whole).toEqual(WireResponse.encode(WireResponse.decode(whole)).finish())
        expect(encodeResponse(one)).toEqual(whole)
      }),
      RUNS,
    )
  })

  it('encodes a patch identically', () => {
    fc.assert(
      fc.property(patch, (one) => {
        expect(encodePatch(one)).toEqual(generated(one))
      }),
      RUNS,
    )
  })

  it('decodes a patch identically', () => {
    fc.assert(
      fc.property(patch, (one) => {
        expect(decodePatch(generated(one))).toEqual(readByGenerated(generated(one)))
      }),
      RUNS,
    )
  })

  it('encodes an entry row identically', () => {
    fc.assert(
      fc.property(fc.maxSafeNat(), entry, (slot, { revision, version, value: given, ...traits }) => {
        // A tombstone has no expiry time, creation revision or owner.
        const rest = { revision, version, ...(given === null ? {} : traits) }
        const none = { expiresMs: 0, created: 0, owner: '' }
        const row = EntryRow.encode({ slot, ...none, ...rest, value: wire(given) }).finish()
        expect(encodeEntry({ slot, ...rest, value: given })).toEqual(row)
      }),
      RUNS,
    )
  })
})

describe('a response built from an already encoded result', () => {
  it('decodes to the same result, with the request number added', () => {
    fc.assert(
      fc.property(fc.integer({ min: 1, max: Number.MAX_SAFE_INTEGER }), result, (number, one) => {
        const { whole } = encodeResult(one, Number.POSITIVE_INFINITY)
        const response = { ...WireResponse.decode(whole), number }
        expect(WireResponse.decode(encodeNumbered(number, whole))).toEqual(response)
        expect(ServerFrame.decode(encodeResponseFrame(number, whole)).responses).toEqual([response])
      }),
      RUNS,
    )
  })
})

describe('writing a value that could not be decoded', () => {
  const nested = (levels: number): Value => (levels === 0 ? null : [nested(levels - 1)])
  const written = (value: Value) => encodedBy((writer) => writeValue(writer, value))

  it.each<[string, Value, RegExp]>([
    ['beyond 64 bits', 2n ** 63n, /^an int beyond 64 bits/],
    ['not finite', Number.NaN, /^a float that is not finite/],
    ['nested too deeply', nested(limits.valueNestingMax + 1), /^a value nested deeper than 31/],
  ])('fails if the value is %s, and does not affect the next write', (_, value, why) => {
    expect(() => written(value)).toThrow(why)
    expect(WireValue.decode(written('well'))).toEqual({ kind: { $case: 'string', value: 'well' } })
  })
})
