import {
  type Compare,
  type KeyValue,
  Compare_CompareResult as Sign,
  Compare_CompareTarget as Target,
} from '../../../proto/gen/etcd.ts'
import type { Input } from '../../value.ts'
import { LEASE_KEY_PREFIX, leaseKey } from './keys.ts'

// The symbol for each of etcd's comparison operators, as passed to the program that runs the transaction.
//
// Like etcd, we do not reject invalid comparisons. If the operator is unknown, the comparison succeeds. If the field is
// unknown, the two sides count as equal.

const OPERATORS: { readonly [sign: number]: string } = {
  [Sign.EQUAL]: '=',
  [Sign.NOT_EQUAL]: '!',
  [Sign.LESS]: '<',
  [Sign.GREATER]: '>',
}

/**
 * The numeric fields that a comparison can test. Each has two names: `field` in etcd's messages, and `property` in the
 * programs that execute etcd transactions.
 */
const NUMERIC_TARGETS: {
  readonly [target: number]: readonly [field: 'version' | 'createRevision' | 'modRevision' | 'lease', property: string]
} = {
  [Target.VERSION]: ['version', 'version'],
  [Target.CREATE]: ['createRevision', 'created'],
  [Target.MOD]: ['modRevision', 'revision'],
  [Target.LEASE]: ['lease', 'lease'],
}

/**
 * Returns the number to compare against. Returns zero if the request supplies the wrong kind of operand, for example a
 * lease id in a version comparison.
 */
export function numericOperand({ target, targetUnion }: Compare): bigint {
  return targetUnion?.$case === NUMERIC_TARGETS[target]?.[0] && typeof targetUnion?.value === 'bigint'
    ? targetUnion.value
    : 0n
}

function valueOperand({ targetUnion }: Compare): Buffer {
  return targetUnion?.$case === 'value' ? targetUnion.value : Buffer.alloc(0)
}

/** Encodes a comparison as a parameter for a Decree program. The comparison's key range is not included. */
export function encodeComparison(comparison: Compare): { readonly [name: string]: Input } {
  const { result, target } = comparison
  const sign = OPERATORS[result] ?? null
  if (target === Target.VALUE) return { sign, property: 'value', with: valueOperand(comparison) }
  const number = numericOperand(comparison)
  return {
    sign,
    property: NUMERIC_TARGETS[target]?.[1] ?? null,
    with: target === Target.LEASE ? leaseText(number) : number,
  }
}

/**
 * Encodes a lease id as a string that sorts in numeric order. Plain hex would put negative ids last, e.g. -1 is
 * "ff…ff". So non-negative ids get the prefix "p", which sorts after every hex digit.
 */
function leaseText(id: bigint): string {
  return (id < 0n ? '' : 'p') + leaseKey(id).slice(LEASE_KEY_PREFIX.length)
}

/** Evaluates a comparison locally instead of in a program. `entries` must contain every entry in the compared range. */
export function evaluateComparison(comparison: Compare, entries: readonly KeyValue[]): boolean {
  const { result, target } = comparison
  const field = NUMERIC_TARGETS[target]?.[0]
  return (entries.length > 0 ? entries : [undefined]).every((entry) => {
    if (target === Target.VALUE)
      return entry !== undefined && hasSign(entry.value.compare(valueOperand(comparison)), result)
    return hasSign(Number(((field && entry?.[field]) ?? 0n) - numericOperand(comparison)), result)
  })
}

function hasSign(difference: number, sign: Sign): boolean {
  if (sign === Sign.EQUAL) return difference === 0
  if (sign === Sign.NOT_EQUAL) return difference !== 0
  if (sign === Sign.LESS) return difference < 0
  return sign !== Sign.GREATER || difference > 0
}
