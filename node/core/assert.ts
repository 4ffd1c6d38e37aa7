/**
 * Checks an invariant, even in production. A failed assertion indicates a bug in Decree. To protect its data, the node
 * logs the error and stops. Therefore, never assert a condition that input from a client or a peer could make false.
 *
 * @param values the values to include in the error message
 */
export function assert(condition: boolean, invariant: string, values: object): asserts condition {
  if (!condition) violated(invariant, values)
}

/** Fails like `assert`. A hot path tests its invariant itself, so that it collects the values only after a failure. */
export function violated(invariant: string, values: object): never {
  throw new Error(`assertion failed: ${invariant}; ${JSON.stringify(values)}`)
}
