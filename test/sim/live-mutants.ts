import type { Mutant } from './mutants.ts'

const SCHEDULER = 'node/watch/live.ts'
const RECORDER = 'node/exec/programs/record-read-set.ts'

/** Deliberate bugs in live queries. Run them with `--mutants live:`. */
export const LIVE_MUTANTS: readonly Mutant[] = [
  mutant('no journal', SCHEDULER, 'run.journal?.push(...keys)', ''),
  mutant('no ranges', RECORDER, 'this.#ranges.push(visited)', ''),
  mutant('an exhausted scan ends at its last key', RECORDER, 'Object.assign(visited, whole)', ''),
  mutant('a restart of the hub is ignored', 'node/watch/hub.ts', '\n      this.live.changedAll()', ''),
  mutant('no key for the module', RECORDER, "call.type === 'call'", 'false'),
  mutant('the first result comes from an earlier run', SCHEDULER, 'joinedAfter < number', 'true'),
  mutant('a paused query never resumes', 'node/watch/subscriber.ts', 'if (this.#hasSkipped)', 'if (false)'),
]

function mutant(name: string, file: string, from: string, to: string): Mutant {
  return { name: `live: ${name}`, changes: [{ file, from, to }] }
}
