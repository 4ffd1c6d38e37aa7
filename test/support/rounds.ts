/** Whether to run the short versions of the tests. `npm run test:all` runs the full-length versions. */
export const IS_SHORT = ['quick', 'slow', 'cockroach-short'].includes(process.env.MODE ?? '')

/** The number of repetitions: `long` with `npm run test:all`, `short` with `npm test` and `.ci/run`. */
export function rounds(long: number, short: number): number {
  return IS_SHORT ? short : long
}
