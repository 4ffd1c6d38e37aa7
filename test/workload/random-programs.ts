import type { Random } from '../support/random.ts'
import type { Workload, WorkloadCall } from './workload.ts'

const KEYS = 6
/** The number of distinct programs. We keep it small because compilation is the most expensive part of a run. */
const TEXTS = 120

/** Runs random programs, including failing ones, on a few keys. Only the replay checker can verify the results. */
export function randomWorkload(): Workload {
  return {
    name: 'random',
    setup: [],
    next(random: Random): WorkloadCall {
      // The set of programs is small, so most of the variety comes from random parameters.
      const text = programOf(random.below(TEXTS))
      const parameters: Record<string, string | number> = {}
      for (const name of ['a', 'b']) if (text.includes(`$${name}`)) parameters[name] = `mixed${random.below(KEYS)}`
      for (const name of ['x', 'y']) {
        if (text.includes(`$${name}`))
          parameters[name] = random.chance(0.5) ? random.below(100) : `t${random.below(100)}`
      }
      return { workload: 'random', program: text, parameters, ops: null, done: () => null }
    },
    final: Array.from({ length: KEYS }, (_, n) => ({
      workload: 'random',
      program: `get "mixed${n}";`,
      parameters: {},
      ops: null,
      done: () => null,
    })),
  }
}

const STATEMENTS = [
  'get $a;',
  'get $b;',
  'put $a $x;',
  'put $b $y;',
  'put $a get $b;',
  // The addition fails if one operand is a string and the other is a number. This is deliberate, so that the history
  // also contains failed programs.
  'put $a get $a + $x;',
  'put $b get $a + get $b;',
  'v = get $a; put $b v;',
  'if get $a == get $b { put $a $y; } else { put $b $x; }',
  'if get $a != $x { get $b; } else { put $a null; }',
  'put $a null;',
  'if get $a == "" || get $b == $y { put "mixed0" get "mixed1"; }',
  'get "mixed2"; get ("mixed" + "3");',
  'delete $a;',
  'delete $b; for k, v in scan "mixed" to "3" reverse limit 1 { put k $x; }',
  'put $a version $b;',
  'put $b revision $a;',
  'put $a $x; put $a version $a ?? $y; put $b revision $a;',
  'for key in scan "mixed" { get (key[0]); put (key[0]) key[1]; }',
  'for k, v in scan "mixed" after $a limit 2 { put k $y; }',
  'put $a len(scan "mixed");',
  'if get $a == $x { abort [version $b, exists $a, len(scan $b)]; }',
  'if version $a == 1 { abort get $b; }',
  'put $b $y; if get $a != $x { abort [get $a, get $b]; }',
  'if (version $b ?? 0) > 2 { return revision $b; }',
  'return scan "mixed" from "1" after $a reverse;',
  'return [get $a, version $a, revision $b];',
  'put $a {x: get $b}.x;',
  'for e in [1, 2, 3] { n.sum += e; if e == 2 { break } } put $a n;',
]

/** Generates a program deterministically from `number`. */
function programOf(number: number): string {
  let left = number * 2654435761
  const count = 1 + (number % 3)
  const statements: string[] = []
  for (let n = 0; n < count; n += 1) {
    left = (Math.imul(left ^ (left >>> 13), 0x5bd1e995) >>> 0) + n
    statements.push(STATEMENTS[left % STATEMENTS.length] ?? '')
  }
  return statements.join(' ')
}
