import { randomInt } from 'node:crypto'

/** Whether to run the short form of each test. The release check and `npm run test:database` run the long form. */
export const IS_SHORT = !['long', 'database'].includes(process.env.MODE ?? '')

/** The number of repetitions in the current form. */
export function rounds(long: number, short: number): number {
  return IS_SHORT ? short : long
}

/** The seed of random tests. The short form must pass or fail for a change alone, so its seed is fixed. */
export const SEED = Number(process.env.TEST_SEED ?? rounds(randomInt(2 ** 31), 1))

/** Whether fixtures are patient (see patience.ts). They are not in tests of timing, nor in benchmarks. */
export const patience = { isOn: false }
