import type { Epoch } from '../gen/decree/v1/store.ts'

// A cluster that is started from older copies of its data keeps its ID, and reuses revisions. A revision therefore
// identifies a state only together with its epoch. See "Epochs" in docs/internals/protocol.md.

/** The number of epochs that a store keeps. */
export const EPOCHS_MAX = 100

/** Turns a random UUID into the ID of an epoch. */
export function epochIdFrom(uuid: string): string {
  return uuid.replace(/[\W_]/g, '').slice(-16)
}

/** Returns the ID of the epoch that contains `revision`, or undefined if `epochs` begin later. They must be in order. */
export function epochAt(epochs: readonly Epoch[], revision: number): string | undefined {
  return epochs.findLast(({ first }) => first <= revision)?.id
}
