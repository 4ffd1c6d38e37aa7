import { expect, test } from 'vitest'
import { ProgramCache } from '../cache.ts'
import { leastCpuMs } from '../testing/cpu-time.ts'
import { format } from '../tools/format.ts'
import { nearestName } from './suggestion.ts'

const cache = new ProgramCache(2 ** 24)
let texts = 0
/** Lints a new text with a cached shape, so that parsing does not count. */
const lint = (text: string) => cache.compile(`${text} // text ${texts++}`).notes

test.each<[string, string, (long: string) => unknown]>([
  ['a suggestion', 'a', (long) => nearestName(`${long.slice(-3_000)}b`, [`${'a'.repeat(3_000)}c`])],
  ['the note on ambiguous calls', 'len', (long) => lint(`len = "${long}"; ${'put len 1+1;'.repeat(1_200)}`)],
  ['formatting a comment', ' ', (long) => format(`// ${long}.`)],
])('%s is about as fast for a long run of %j as for other text', (_, unit, act) => {
  const allowedMs = 5 * leastCpuMs(() => act('x'.repeat(42_000))) + 20
  expect(leastCpuMs(() => act(unit.repeat(42_000 / unit.length)), allowedMs)).toBeLessThan(allowedMs)
})
