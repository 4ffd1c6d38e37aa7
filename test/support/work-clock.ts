// Finds tests that depend on the real time that a `TimeBudget` measures. `WORK_CLOCK_JUMPS` is the probability that the
// default work clock jumps at a reading, as it does when a busy machine pauses the process. Child processes are unaffected.
import { Random } from './random.ts'
import { SEED } from './rounds.ts'

const JUMP_PROBABILITY = Number(process.env.WORK_CLOCK_JUMPS ?? 0)
/** A jump uses up a typical budget of 5 or 10 ms, and usually overdraws it. */
const JUMP_MS_MIN = 11
const JUMP_MS_MAX = 100

if (JUMP_PROBABILITY > 0) {
  const random = new Random(SEED)
  const realNow = performance.now.bind(performance)
  let jumpedMs = 0
  // `WORK_CLOCK` keeps the function that it finds when its module is loaded, so this must be the first setup file.
  performance.now = () => {
    if (random.chance(JUMP_PROBABILITY)) jumpedMs += random.between(JUMP_MS_MIN, JUMP_MS_MAX)
    return realNow() + jumpedMs
  }
  await import('../../proto/util/time-budget.ts')
  Reflect.deleteProperty(performance, 'now')
}
