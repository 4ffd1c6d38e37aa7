import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { machineLine } from '../test/harness/page.ts'
import { spreadOf } from '../test/harness/statistics.ts'
import { startDev } from '../test/support/dev.ts'

const SAVES = 7
const HEADER = `module hall;
type Seat = {id: string, cents: int};
key seat("seat", id: string): Seat;
index byPrice of seat(cents);
export program cheapest() {
  return scan byPrice() limit 10;
}
`

/** Each save changes the signature and the body of every program. */
function moduleOf(save: number): string {
  const program = (n: number) => `export program p${n}(id: string, by${save}: int): int {
  s = get seat(id);
  if s == null || s.cents > 100 * by${save} { abort {code: "no_seat"}; }
  put seat(id) {id: s.id, cents: s.cents + by${save}};
  return s.cents;
}`
  return [HEADER, ...Array.from({ length: 32 }, (_, n) => program(n))].join('\n')
}

/** Implements `npm run bench -- dev`, which measures the time from a save until the module is deployed. */
export async function benchDev(): Promise<string> {
  const directory = mkdtempSync(join(tmpdir(), 'decree-dev-'))
  const times: number[] = []
  try {
    await using dev = await startDev(directory, ['hall.decree'])
    for (let save = 0; save <= SAVES; save += 1) {
      const beganMs = performance.now()
      writeFileSync(join(directory, 'hall.decree'), moduleOf(save))
      await dev.take(/hall is deployed/)
      times.push(Math.round(performance.now() - beganMs))
    }
  } finally {
    rmSync(directory, { recursive: true })
  }
  const [first, ...saves] = times
  return `${machineLine()}
${moduleOf(0).split('\n').length} lines; from the start to the first deployment: ${first} ms
from a save to its deployment: median ${spreadOf(saves)?.median} ms, max ${Math.max(...saves)} ms`
}
