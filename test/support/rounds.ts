/** Whether tests run in the short form that every change must pass. `npm run test:all` runs the long form. */
export const IS_SHORT = process.env.MODE === 'quick' || process.env.MODE === 'slow'

/** The number of repetitions: `long` with `npm run test:all`, `short` with `npm test` and `.ci/run`. */
export function rounds(long: number, short: number): number {
  return IS_SHORT ? short : long
}
