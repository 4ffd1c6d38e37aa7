import type { Operation } from './driver.ts'
import { type Keys, paddedNumber } from './keys.ts'

/** The operation that each caller runs repeatedly to generate load. */
export type Workload = 'rmw' | 'put' | 'read' | 'transfer' | 'append-hot' | 'literal' | 'mixed' | 'update'

/** The workloads that use short strings as values, in display order. */
export const WORKLOADS: readonly Workload[] = ['rmw', 'put', 'read', 'transfer', 'append-hot', 'literal', 'mixed']

/** The workloads that use documents as values. */
export const DOCUMENT_WORKLOADS: readonly Workload[] = ['read', 'put', 'update']

/** Human-readable workload descriptions, shown with the results. */
export const WORKLOAD_DESCRIPTIONS: Readonly<Record<Workload, string>> = {
  rmw: 'reads a key, overwrites it, and checks the old value',
  put: 'writes a key without reading it',
  read: 'reads a key',
  transfer: 'moves an amount between two keys that hold integers, if the balance is sufficient',
  'append-hot': 'appends to a single key shared by all callers, and trims the value to its original size',
  literal: 'is like rmw, but inlines the key and value, so every call sends a different program',
  mixed: '90 % read, 10 % rmw',
  update: 'adds one to a field of a document',
}

/** Ways to increment a number: in one program, or with a read followed by a separate write. */
export type CounterWorkload = 'increment' | 'get-and-put'

/** The fraction of calls in the `mixed` workload that only read. */
const MIXED_READ_SHARE = 0.9
const AMOUNT_MAX = 10

/** The share of a workload's calls that write, from 0 to 1. */
export function writeShare(workload: Workload): number {
  if (workload === 'read') return 0
  return workload === 'mixed' ? 1 - MIXED_READ_SHARE : 1
}

/** The keys from which a caller chooses: every `step`th key, beginning with `first`. */
export interface Stride {
  readonly first: number
  readonly step: number
}

/** Picks a caller's next operation. Any value to be written is generated from `number`. */
export function chooseOperation(
  workload: Workload | CounterWorkload,
  keys: Keys,
  stride: Stride,
  number: number,
): Operation {
  const key = draw(keys.ordinary, stride)
  switch (workload) {
    case 'rmw':
    case 'put':
    case 'literal':
      return { type: workload, key, value: keys.value(number) }
    case 'read':
    case 'update':
      return { type: workload, key }
    case 'mixed':
      if (Math.random() < MIXED_READ_SHARE) return { type: 'read', key }
      return { type: 'rmw', key, value: keys.value(number) }
    case 'append-hot':
      return { type: 'append', key: keys.hot, piece: paddedNumber(number) }
    case 'increment':
    case 'get-and-put':
      return { type: workload, key: keys.account(key) }
    case 'transfer': {
      const amount = 1 + Math.floor(Math.random() * AMOUNT_MAX)
      let other = key
      while (other === key) other = draw(keys.ordinary, stride)
      return { type: 'transfer', from: keys.account(key), to: keys.account(other), amount }
    }
    default:
      return workload satisfies never
  }
}

function draw(count: number, { first, step }: Stride): number {
  const choices = Math.ceil((count - first) / step)
  return first + step * Math.floor(Math.random() * choices)
}
