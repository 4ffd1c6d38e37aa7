import {
  Compare,
  DeleteRangeRequest,
  PutRequest,
  RangeRequest,
  type RequestOp,
  Compare_CompareTarget as Target,
  type TxnRequest,
} from '../../proto/gen/etcd.ts'
import type { Random } from '../support/random.ts'

export type KvRequest = NonNullable<RequestOp['request']>

const bytes = (value: string | Buffer) => (typeof value === 'string' ? Buffer.from(value) : value)

export function range(key: string | Buffer, end: string | Buffer = '', options: Partial<RangeRequest> = {}) {
  const value = { ...RangeRequest.fromJSON({}), key: bytes(key), rangeEnd: bytes(end), ...options }
  return { $case: 'requestRange', value } as const
}

export function put(key: string | Buffer, content: string | Buffer = '', options: Partial<PutRequest> = {}) {
  const value = { ...PutRequest.fromJSON({}), key: bytes(key), value: bytes(content), ...options }
  return { $case: 'requestPut', value } as const
}

export function remove(key: string | Buffer, end: string | Buffer = '', prevKv = false) {
  const value = { ...DeleteRangeRequest.fromJSON({}), key: bytes(key), rangeEnd: bytes(end), prevKv }
  return { $case: 'requestDeleteRange', value } as const
}

export function txn(compare: Compare[], success: readonly KvRequest[], failure: readonly KvRequest[] = []) {
  const wrap = (request: KvRequest) => ({ request })
  const value: TxnRequest = { compare, success: success.map(wrap), failure: failure.map(wrap) }
  return { $case: 'requestTxn', value } as const
}

export function compare(key: string | Buffer, options: Partial<Compare> = {}): Compare {
  return { ...Compare.fromJSON({}), key: bytes(key), ...options }
}

/** The ids of the leases that exist in both etcd and Decree. */
export const LEASE_IDS = [7n, 300n, -5n]

const KEY_PARTS = '00 00 01 2f 61 61 62 7f 80 a9 c3 c3a9 e282ac f48fbc80 ff'.split(' ')
const VALUES = ['', '61', '6162', '62', '00', 'ff', 'c3a9', '61ff', '2235'].map((hex) => Buffer.from(hex, 'hex'))
/**
 * The number of distinct keys in random requests. etcd's sort is stable only up to 12 elements. With more keys, etcd
 * and Decree could order ties differently.
 */
const KEYS = 12

/**
 * Returns a generator of random requests, a few of which are invalid. The same seed produces matching requests for etcd
 * and Decree. The two servers number their revisions differently, so the caller supplies a function that picks a
 * revision.
 */
export function requestsOf(random: Random, revision: (random: Random) => bigint): () => KvRequest {
  const list = <T>(most: number, draw: () => T) => Array.from({ length: random.below(most + 1) }, draw)
  const rarely = <T>(probability: number, draw: () => T, otherwise: T) =>
    random.chance(probability) ? draw() : otherwise
  const part = () => Buffer.from(random.pick(KEY_PARTS), 'hex')
  const keys = [part(), part()]
  while (keys.length < KEYS) keys.push(Buffer.concat([random.pick(keys).subarray(0, random.below(5)), part()]))

  const key = () => rarely(0.004, () => Buffer.alloc(0), random.pick(keys))
  const bound = () => Buffer.concat([key().subarray(0, 1 + random.below(6)), ...list(1, part)])
  const bounds = (): [Buffer, Buffer] => {
    const kind = random.below(10)
    if (kind < 3) return [key(), Buffer.alloc(0)]
    if (kind < 5) return [random.pick([bound(), Buffer.of(0)]), Buffer.of(0)]
    const from = bound()
    if (kind < 6) return [from, Buffer.concat([from.subarray(0, -1), Buffer.of((from.at(-1) ?? 0) + 1)])]
    const to = bound()
    return from.compare(to) < 0 || random.chance(0.1) ? [from, to] : [to, from]
  }
  const filter = () => rarely(0.06, () => revision(random), 0n)
  const lease = () => rarely(0.3, () => rarely(0.05, () => 99n, random.pick(LEASE_IDS)), 0n)

  const drawRange = (serializable = random.chance(0.2)) =>
    range(...bounds(), {
      limit: BigInt(random.pick([0, 0, 1, 1, 2, 3, 5, -1])),
      revision: rarely(0.25, () => revision(random), 0n),
      sortOrder: random.below(3),
      sortTarget: rarely(0.4, () => random.below(5), 0),
      serializable,
      keysOnly: random.chance(0.2),
      countOnly: random.chance(0.1),
      minModRevision: filter(),
      maxModRevision: filter(),
      minCreateRevision: filter(),
      maxCreateRevision: filter(),
    })
  const drawPut = (name = key(), mayKeep = true) => {
    const ignoreValue = mayKeep && random.chance(0.07)
    const ignoreLease = mayKeep && random.chance(0.07)
    const value = ignoreValue && random.chance(0.9) ? '' : random.pick(VALUES)
    return put(name, value, { lease: lease(), prevKv: random.chance(0.4), ignoreValue, ignoreLease })
  }
  const drawComparison = (): Compare => {
    const operands: Compare['targetUnion'][] = [
      { $case: 'version', value: BigInt(random.below(4) - 1) },
      { $case: 'createRevision', value: revision(random) },
      { $case: 'modRevision', value: revision(random) },
      { $case: 'value', value: random.pick(VALUES) },
      { $case: 'lease', value: lease() },
    ]
    const target = rarely(0.02, () => 9, random.below(5))
    const targetUnion = rarely(0.05, () => random.pick(operands), operands[target])
    const [name, rangeEnd] = bounds()
    return compare(name, { rangeEnd, target, targetUnion, result: rarely(0.02, () => 9, random.below(4)) })
  }

  /**
   * Generates a random transaction.
   *
   * etcd is meant to reject a transaction that both puts and deletes a key, but it lets the following two patterns
   * through. The generator avoids them, because etcd and Decree handle them differently:
   * - A put followed by a nested or open-ended delete. Decree records only the net change, so creating a key and
   *   deleting it again does not produce a revision.
   * - A delete followed by a put with `ignoreValue` or `ignoreLease`. etcd crashes if a put tries to keep the value of
   *   a deleted key.
   */
  const drawTransaction = (depth: number, state: { hasPut: boolean; hasDeleted: boolean }): KvRequest => {
    const operation = (): KvRequest => {
      const kind = random.below(10)
      if (kind < 4) return drawRange()
      if (kind < 7) {
        state.hasPut = true
        return drawPut(key(), !state.hasDeleted)
      }
      if (kind < 9) return depth < 3 ? drawTransaction(depth + 1, state) : drawRange()
      const [from, to] = bounds()
      if (state.hasPut && (depth > 0 || to.equals(Buffer.of(0)))) return drawRange()
      state.hasDeleted = true
      return remove(from, to, random.chance(0.5))
    }
    return txn(list(2, drawComparison), list(4, operation), list(3, operation))
  }
  const drawSwap = () => {
    const name = key()
    const targetUnion = { $case: 'modRevision', value: rarely(0.6, () => revision(random), 0n) } as const
    const read = drawRange()
    return txn(
      [compare(name, { target: Target.MOD, targetUnion })],
      [random.chance(0.7) ? drawPut(name) : remove(name, '', random.chance(0.1))],
      list(1, () => range(name, '', { ...read.value, key: name, rangeEnd: Buffer.alloc(0) })),
    )
  }

  return () => {
    const kind = random.below(20)
    if (kind < 5) return drawPut()
    if (kind < 10) return drawRange()
    if (kind < 11) return remove(...bounds(), random.chance(0.5))
    if (kind < 13) return drawSwap()
    if (kind < 14) return txn(list(2, drawComparison), [drawRange(true)], [drawRange(true)])
    return drawTransaction(0, { hasPut: false, hasDeleted: false })
  }
}
