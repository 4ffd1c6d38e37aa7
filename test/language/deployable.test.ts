import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { compileModule } from '../../lang/module/module.ts'
import { RELEASED, unpackChecker } from '../released/released.ts'
import { Random } from '../support/random.ts'
import { IS_SHORT, rounds } from '../support/rounds.ts'
import { expand, HELPERS, KEYS, PARAMETERS, TYPES } from './typed-grammar.ts'

/** Declarations that need the release's syntax, and that a later release warns about, if there is one. */
const DECLARATIONS: Readonly<Record<string, string>> = {
  '0.5.0': 'unique index byId of row(id);',
  '0.6.0': 'key bill("bill", id: int): {dueAt: int?}; index byDue of bill(dueAt) count();',
  '0.7.0': 'export program due(): int { return addDays(now(), 30d); }',
  '0.8.0': 'export program due(): int { return addDays(now(), 30); }',
}

const CHECKERS = [
  ['0.3.0', false],
  ['0.4.0', false],
  ['0.4.0', true],
  ['0.5.0', true],
  ['0.6.0', true],
  ['0.7.0', true],
  ['0.8.0', true],
] as const

// The short form takes the oldest checker and the newest.
test.each(IS_SHORT ? [CHECKERS[0], ...CHECKERS.slice(-1)] : CHECKERS)(
  'a module that %s could deploy remains deployable (declared keys: %s)',
  async (release, hasKeys) => {
    const directory = mkdtempSync(join(tmpdir(), 'decree-checker-'))
    onTestFinished(() => rmSync(directory, { recursive: true }))
    const released: { compileModule: typeof compileModule } = await import(unpackChecker(release, directory))
    const declarations = DECLARATIONS[release] ?? ''
    const head = `${TYPES} ${hasKeys ? KEYS : ''} ${declarations} ${HELPERS} export program f(${PARAMETERS}) { _a = 1; _b = 1; _l = l; _r = r;`
    const textOf = (lines: readonly string[]) => {
      const text = [head, ...lines, '}'].join('\n')
      return hasKeys ? text : text.replace(/\b(row|tally)\(/g, 'key("$1", ').replaceAll('scan key(', 'scan keyPrefix(')
    }
    let newer = 0
    for (let seed = 1; seed <= rounds(500, 20); seed += 1) {
      const random = new Random(seed)
      let lines = Array.from({ length: 8 }, () => expand(random.chance(0.4) ? 'K' : 'B', random))
      // Delete statements until the release accepts the module. In 0.3.0, every finding is an error.
      for (;;) {
        const { notes, findings, errors = findings } = released.compileModule(textOf(lines))
        const rejected = new Set([...notes, ...errors].map(({ position }) => position.line - 2))
        if (rejected.size === 0) break
        expect(lines.some((_, index) => rejected.has(index))).toBe(true)
        lines = lines.filter((_, index) => !rejected.has(index))
      }
      const { notes, findings, errors } = compileModule(textOf(lines))
      expect([...notes, ...errors], textOf(lines)).toEqual([])
      newer += findings.filter(({ since }) => since > release).length
    }
    // There may be no rule yet that is newer than the latest release.
    if (release !== RELEASED.at(-1)) expect(newer).toBeGreaterThan(0)
  },
  600_000,
)
