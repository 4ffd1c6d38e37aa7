import { expect, onTestFinished, test, vi } from 'vitest'
import { builtins } from '../builtins/index.ts'
import { compile } from '../index.ts'
import { withoutPosition } from '../source.ts'

const VIEW = { revision: 0, get: () => undefined, scan: () => [] }

function outcomeOf(text: string) {
  const outcome = compile(text).tryRun(VIEW, new Map())
  const error = 'error' in outcome && withoutPosition(String(outcome.error))
  return { value: outcome.result?.value, error, cost: outcome.report?.usage.cost }
}

const LOOPS = [
  'all = []; for n in RANGE\n{ all += [n]; } return all;',
  'for n in RANGE\n{ return n; }',
  'for a, b in RANGE\n{ return [a, b]; }',
  'return [n for n in RANGE\nif n % 2 == 0];',
]

test.each([
  '0',
  '5',
  '-2, 3',
  '3, -2',
  '9223372036854775805, 9223372036854775807',
  '100000',
  '100001',
  '1.5',
  'null, 1',
])('a loop over range(%s) has the result, cost and error of a loop over the list', (args) => {
  for (const loop of LOOPS) {
    // `??` hides the call from the compiler. It costs a step, so the other loop has one too.
    const listed = outcomeOf(loop.replace('RANGE', `range(${args}) ?? []`))
    expect(outcomeOf(loop.replace('RANGE', `range(${args} ?? 0)`)), loop).toEqual(listed)
  }
})

test('a loop over range builds no list', () => {
  const build = vi.spyOn(builtins.get('range')!, 'call')
  onTestFinished(() => build.mockRestore())
  expect(outcomeOf('for n in range(2, 9) { return [m for m in range(n)]; }').value).toEqual([0n, 1n])
  expect(build).not.toHaveBeenCalled()
})

test("a module's own range wins", () => {
  const source = 'module m; program range(n: int) { return [n]; } export program f() { return [n for n in range(7)]; }'
  expect(outcomeOf(source).value).toEqual([7n])
})
