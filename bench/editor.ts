import { diagnose } from '../client/cli/lsp/diagnose.ts'
import { Source } from '../client/cli/lsp/source.ts'
import { complete } from '../client/cli/lsp/symbols.ts'
import { limits } from '../lang/index.ts'
import { scan } from '../lang/parse/scan.ts'
import { machineLine } from '../test/harness/page.ts'
import { spreadOf } from '../test/harness/statistics.ts'

const EDITS = 7
const HEADER = 'module large;\ntype Seat = {id: string, cents: int};\nkey seat("seat", id: string): Seat;\n'
const STATEMENTS = `  // Reprices the seat, unless it costs too much already. This comment brings the module close to its size limit, which
  // is about eight bytes for each token. It also gives the scanner some non-ASCII text to skip, such as "Größe".
  s = get seat(id);
  if s == null || s.cents > 100 * n { abort {code: "no_seat"}; }
  put seat(id) {id: s.id, cents: s.cents + n};
`

/** Implements `npm run bench -- editor`, which measures the language server on modules of the maximum size. */
export function benchEditor(): string {
  const lines = [limits.exportsMax, limits.moduleTokensMax / limits.programTokensMax].flatMap((programs) => {
    const text = largestModule(programs)
    const at = text.lastIndexOf('}')
    const edited = (statement: string) => new Source(text.slice(0, at) + statement + text.slice(at))
    return [
      `${programs} programs, ${scan(text).tokens} tokens, ${Buffer.byteLength(text)} bytes`,
      measure('open', 1, 0, () => diagnose(new Source(text))),
      measure('type error', EDITS, 1, (n) => diagnose(edited(`return s.x${n};`))),
      measure('syntax error', EDITS, 1, (n) => diagnose(edited(`x${n} = ;`))),
      measure('complete a field', EDITS, 2, (n) => complete(edited(`x${n} = s.`), at + 'x0 = s.'.length).suggestions),
    ]
  })
  return [machineLine(), 'CPU time, median (max)', ...lines].join('\n')
}

function largestModule(programs: number): string {
  const signature = (n: number) => `export program p${n}(id: string, n: int) {\n`
  const free = limits.moduleTokensMax - scan(HEADER).tokens - programs * (scan(signature(0)).tokens + 1)
  // Leave room for the edit, and for each program's copy of the header.
  const blocks = Math.floor(free / scan(STATEMENTS).tokens) - 4
  const body = (n: number) => STATEMENTS.repeat(Math.floor((blocks + n) / programs))
  return HEADER + Array.from({ length: programs }, (_, n) => `${signature(n)}${body(n)}}\n`).join('')
}

function measure(name: string, runs: number, expected: number, act: (n: number) => readonly unknown[]): string {
  const times = Array.from({ length: runs }, (_, n) => {
    const before = process.cpuUsage()
    const found = act(n)
    const { user, system } = process.cpuUsage(before)
    if (found.length !== expected) throw new Error(`${name} found ${JSON.stringify(found.slice(0, 3))}`)
    return Math.round((user + system) / 1_000)
  })
  return `  ${name.padEnd(18)}${spreadOf(times)?.median} ms (${Math.max(...times)})`
}
