/** Stands for an entry that exists, but is permanently unreadable. */
export const LOST = Symbol('lost')

/**
 * Returns the result of `read`, or `LOST` if it throws an error whose `isLost` is true. Use this only in order to replace
 * or delete the entry. Any other reader must let the error propagate.
 */
export function orLost<T>(read: () => T): T | typeof LOST {
  try {
    return read()
  } catch (thrown) {
    if (thrown instanceof Error && 'isLost' in thrown && thrown.isLost === true) return LOST
    throw thrown
  }
}
