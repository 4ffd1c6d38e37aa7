/**
 * Checks an invariant, even in production. A failure is a bug in Decree, so the node logs the error and stops before it
 * can damage data. Never assert a condition that input from a client or a peer could make false.
 *
 * @param values the values that the condition refers to, for the error message
 */
export function assert(condition: boolean, invariant: string, values: object): asserts condition {
  if (!condition) throw new Error(`assertion failed: ${invariant}; ${JSON.stringify(values)}`)
}
