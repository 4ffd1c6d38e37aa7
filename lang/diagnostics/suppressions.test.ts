import { expect, it } from 'vitest'
import { compileModule } from '../module/module.ts'
import { format } from '../tools/format.ts'

const LONG = `"${'x'.repeat(90)}"`
const moduleOf = (body: string) => `module m;\nprogram f(s: string) {\n${body}\n}\n`

function rulesOf(text: string): string {
  const { notes, findings } = compileModule(text)
  return [...notes, ...findings].map(({ rule }) => rule).join(' ')
}

it.each([
  ['put s (-s) ttl 30; // decree-ignore(duration-unit)', 'type-mismatch'],
  ['put s (-s) ttl 30; // decree-ignore(type-mismatch): a reason', 'duration-unit'],
  ['// decree-ignore(type-mismatch, duration-unit)\nput s (-s) ttl 30;', ''],
  ['// decree-ignore(type-mismatch)\n// decree-ignore(duration-unit)\nput s (-s) ttl 30;', ''],
  ['put s (-s) ttl 30; // decree-ignore type-mismatch is fine', ''],
  ['put s (-s); // decree-ignore(legacy)', 'unknown-rule'],
  [`put s [-s, ${LONG}, -s]; // decree-ignore\nput s (-s);`, 'type-mismatch'],
  [`// decree-ignore\nput s [${LONG},\n-s];`, ''],
  ['put s {\na: -s,\nb: 1, // decree-ignore\n};', ''],
  ['put s (-s); put s (-s) // decree-ignore', ''],
  ['// decree-ignore\nif s {\nput s (-s);\n}', 'type-mismatch'],
  ['if s { put s (-s); } // decree-ignore\nput s (-s);', 'type-mismatch'],
  ['// decree-ignore\nif s {} else if s { put s (-s); } else { put s (-s); }', ''],
  ['if true {\n} else if\n// decree-ignore\ns {\n}', ''],
  ['for x in s { if x { put s 1 ttl 30; } } // decree-ignore(type-mismatch)', 'duration-unit'],
  ['}\n// decree-ignore\nprogram g(): int { put "k" 1; }\nprogram h() {', ''],
])('%j leaves "%s", before and after formatting', (body, expected) => {
  const formatted = format(moduleOf(body))
  expect([moduleOf(body), formatted].map(rulesOf)).toEqual([expected, expected])
  expect(format(formatted)).toBe(formatted)
})

it('moves a comment from a closing brace to the statements of its line', () => {
  expect(format('if $a { put "k" 1 ttl 30; } // decree-ignore(duration-unit)')).toBe(
    '// decree-ignore(duration-unit)\nif $a {\n  // decree-ignore(duration-unit)\n  put "k" 1 ttl 30;\n}\n',
  )
})
