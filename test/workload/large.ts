import type { Random } from '../support/random.ts'
import type { Workload, WorkloadCall } from './workload.ts'

/**
 * The number of structurally different large programs. Keep this number small, because parsing is the most expensive
 * part of a test run.
 */
const SHAPES = 8

/**
 * All clients increment one counter, using both large and small programs. The large programs are parsed on a separate
 * thread, so the small ones may overtake them. One of the large programs is deliberately invalid.
 */
export function largeWorkload(): Workload {
  const read: WorkloadCall = { workload: 'large', program: 'get "large";', parameters: {}, ops: null, done: () => null }
  return {
    name: 'large',
    setup: [],
    next(random: Random): WorkloadCall {
      const kind = random.fraction()
      if (kind < 0.15) return read
      const program =
        kind < 0.4 ? INCREMENT : kind < 0.43 ? INVALID_PROGRAM : largeText(random.below(SHAPES), random.below(3))
      return { workload: 'large', program, parameters: { by: 1 }, ops: null, done: () => null }
    },
    final: [read],
    verify([end], count) {
      const total = { acknowledged: 0, unknown: 0 }
      for (const program of [INCREMENT, ...LARGE_PROGRAMS]) {
        const { acknowledged, unknown } = count(program)
        total.acknowledged += acknowledged
        total.unknown += unknown
      }
      const value = Number(end?.reads.get('large') ?? 0)
      if (value < total.acknowledged || value > total.acknowledged + total.unknown) {
        throw new Error(
          `the counter ends at ${value}; ${total.acknowledged} were acknowledged, ${total.unknown} may have happened`,
        )
      }
    },
  }
}

const INCREMENT = 'put "large" get "large" + $by;'

const STATEMENTS = ['= 1 + 2;', '= 1; if 1 < 2 { x = 3; }', '= [1, 2, 3][0];', '= "a" + "b"; y = len(x);']

/** Generates a large program. Programs with the same `shape` differ only in `literal`. */
function largeText(shape: number, literal: number): string {
  const statement = (n: number) => STATEMENTS[(shape >> (n % 3)) % 2 ? n % 4 : (n + shape) % 3]
  // Pad the program so that it is expensive enough to be sent to the parser thread. Wrap the padding in an `if`,
  // because the parser has a fast path for repetitive top-level statements.
  const padding = Array.from({ length: 60 }, (_, n) => `x${n} ${statement(n)}`)
  return `if true { ${padding.join(' ')} } ${INCREMENT} x = ${literal};`
}

/** The valid large programs that the workload can send. */
export const LARGE_PROGRAMS: readonly string[] = Array.from({ length: SHAPES * 3 }, (_, n) =>
  largeText(n % SHAPES, Math.floor(n / SHAPES)),
)

const INVALID_PROGRAM = `${largeText(1, 0)} put "large";`
