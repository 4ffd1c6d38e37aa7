import { type Config, type DurableState, NO_BALLOT, NO_MARKS } from '../types.ts'

/** The ids of three nodes. */
export const IDS = ['1', '2', '3'].map((digit) => digit.padStart(16, '0'))
export const [A = '', B = '', C = ''] = IDS
export const CONFIG: Config = { cluster: 'c', version: 1, members: IDS.map((id) => ({ id, address: `${id}:1` })) }
/** The initial state of a member without data. */
export const EMPTY: DurableState = {
  config: CONFIG,
  promised: NO_BALLOT,
  accepted: null,
  marks: NO_MARKS,
  sync: null,
  recent: [],
}
