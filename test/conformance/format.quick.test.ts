import { describe, expect, it } from 'vitest'
import { expectedEffects, formatEffects } from './case.ts'
import { expand, formatValue, parseValue } from './notation.ts'
import { parseCases } from './parse-cases.ts'

const GOOD = `About

# A title.
before "a" = 1
before "b" = [2.0, null] (version 3, revision 2)
given $n = 5
    put "a" $n;
    return get "b";
returns [2.0, null]
reads "b" = [2.0, null]
after + "a" = 5 (version 1)
after   "b" = [2.0, null]
`

const parse = (text: string) => parseCases(text, 'x.txt')
const change = (from: string, to: string) => {
  expect(GOOD).toContain(from)
  return GOOD.replace(from, to)
}

describe('a case', () => {
  it('specifies the initial state, the program and the expected effects', () => {
    expect(parse(GOOD)).toEqual([
      {
        title: 'A title.',
        place: 'x.txt:3',
        source: `${GOOD.slice(GOOD.indexOf('#'))}\n`,
        before: new Map([
          ['a', { value: 1n, version: 0, revision: 1 }],
          ['b', { value: [2, null], version: 3, revision: 2 }],
        ]),
        parameters: new Map([['n', 5n]]),
        program: 'put "a" $n;\nreturn get "b";',
        outcome: { type: 'committed', value: [2, null] },
        reads: new Map([['b', [2, null]]]),
        writes: new Map([['a', { value: 5n, version: 1 }]]),
      },
    ])
  })

  it('can be parsed again from its source text', () => {
    const [first] = parse(GOOD)
    expect(parseCases(first?.source ?? '', 'x.txt')).toMatchObject([{ ...first, place: 'x.txt:1' }])
  })

  it('replaces revision placeholders with actual revisions', () => {
    const text = '# It is.\nbefore "a" = 1\n    return revision "a";\nreturns @1\n'
    expect(parseCases(text, 'x.txt', [40, 41])).toMatchObject([{ outcome: { value: 41n } }])
  })

  it.each([
    ['no title', 'About\n', 'x.txt:1: no cases found; a case title begins with "# "'],
    ['a title that is not a sentence', change('# A title.', '# a title'), 'x.txt:3: a title must be a sentence'],
    [
      'a duplicate title',
      `${GOOD}\n${GOOD.slice(GOOD.indexOf('#'))}`,
      'x.txt:14: the title is already used at x.txt:3',
    ],
    ['no empty line before it', `${GOOD}${GOOD.slice(GOOD.indexOf('#'))}`, 'x.txt:13: expected an empty line between'],
    ['no final line break', GOOD.trimEnd(), 'the file ends without a line break'],
    ['lines without a title', change('# A title.\n', '# A title.\n\n'), 'x.txt:4: the case at x.txt:3 has no program'],
    ['an unknown keyword', change('returns', 'retruns'), 'x.txt:9: unrecognized line'],
    ['prose', change('given', 'Given a number:\ngiven'), 'x.txt:6: unrecognized line'],
    [
      'an empty line in its program',
      change('    return', '\n    return'),
      'x.txt:8: the case at x.txt:3 has no outcome',
    ],
    ['no outcome', change('returns [2.0, null]\n', ''), 'x.txt:9: expected an outcome before this line'],
    ['two outcomes', change('returns', 'commits\nreturns'), 'x.txt:10: a case can have only one outcome'],
    ['lines in the wrong order', change('reads', 'given $x = 1\nreads'), 'x.txt:10: "given" lines must come before'],
    ['trailing spaces', change('put "a" $n;', 'put "a" $n; '), 'x.txt:7: trailing spaces'],
    ['an invalid value', change('returns [2.0, null]', 'returns [2.0, nil]'), 'x.txt:9: expected a value, found nil]'],
    ['two values', change('returns [2.0, null]', 'returns 1 2'), 'x.txt:9: unexpected text after the value: " 2"'],
    [
      'a duplicate key',
      change('before "b" = [2.0, null] (version 3, revision 2)', 'before "a" = 2'),
      'x.txt:5: "a" is listed twice',
    ],
    ['a null initial value', change('before "a" = 1', 'before "a" = null'), 'x.txt:4: null means absent'],
    [
      'a revision at which nothing was written',
      change('revision 2', 'revision 3'),
      'nothing was written at revision 2',
    ],
    [
      'a read of the wrong value',
      change('reads "b" = [2.0, null]', 'reads "b" = [2, null]'),
      'x.txt:10: a read must match the initial value',
    ],
    [
      'a read of an absent key',
      change('reads "b" = [2.0, null]', 'reads "c" = 1'),
      'x.txt:10: a read must match the initial value',
    ],
    [
      'an untouched key that is changed',
      change('after   "b" = [2.0, null]', 'after   "b" = 1'),
      'x.txt:12: a key that is neither written',
    ],
    [
      'a key missing from the final state',
      change('after   "b" = [2.0, null]\n', ''),
      'needs exactly one "after" line for "b"',
    ],
    [
      'a delete of an absent key',
      change('after + "a" = 5 (version 1)', 'after - "c"'),
      'x.txt:11: expected an existing key',
    ],
    ['an invalid annotation', change('(version 1)', '(version one)'), 'x.txt:11: unexpected annotation: (version one)'],
    ['writes by an aborted program', change('returns', 'aborts'), 'x.txt:11: only a committed program has effects'],
    [
      'an unknown error code',
      '# It is.\n    get;\nfails: wrong at line 1, column 1\n',
      'x.txt:3: expected an error code',
    ],
    ['an incomplete position', '# It is.\n    get;\nfails: type_error at line 1\n', 'x.txt:3: expected an error code'],
    [
      'a limit without a name',
      '# It is.\n    get;\nfails: limit_exceeded\n',
      'x.txt:3: limit_exceeded must name a limit',
    ],
    ['an unknown limit', '# It is.\n    get;\nfails: limit_exceeded (fooMax)\n', 'x.txt:3: unknown limit fooMax'],
    [
      'reads by a failed program',
      '# It is.\nbefore "a" = 1\n    get;\nfails: type_error\nreads "a" = 1\n',
      'must not list reads or writes',
    ],
    [
      'a commit that asserts nothing',
      '# It is.\n    x = 1;\ncommits\n',
      'reads and writes nothing: write "does nothing"',
    ],
    [
      'writes despite "does nothing"',
      '# It is.\n    put "a" 1;\ndoes nothing\nafter + "a" = 1\n',
      'must not list reads or writes',
    ],
    [
      'a redundant "after" line',
      '# It is.\nbefore "a" = 1\n    x = 1;\nreturns 1\nafter   "a" = 1\n',
      'so its "after" lines are redundant',
    ],
  ])('is rejected if it has %s', (_, text, message) => {
    expect(() => parse(text)).toThrow(message)
  })

  it.each([
    ['a different type', 'returns [2.0, null]', 'returns [2, null]'],
    ['a different version', '(version 1)', '(version 2)'],
    ['a different value written', '= 5 (', '= 5.0 ('],
    ['a delete', 'after + "a" = 5 (version 1)', 'after - "a"'],
    ['an abort', 'returns', 'aborts'],
    ['one fewer read', 'reads "b" = [2.0, null]\n', ''],
  ])('has different expected effects with %s', (_, from, to) => {
    const effectsOf = (text: string) => parse(text).map((each) => formatEffects(expectedEffects(each)))
    const changed = to === 'aborts' ? change(from, to).replace(/after.*\n/g, '') : change(from, to)
    expect(effectsOf(changed)).not.toEqual(effectsOf(GOOD))
  })
})

describe('a value', () => {
  it.each([
    'null',
    'true',
    '-5',
    '9223372036854775807',
    '1.0',
    '1e+300',
    '"a\\"\\n"',
    '[]',
    '[1, [1.5, {}]]',
    '{"": null, "a": {"b": [true]}}',
    '<>',
    '<00 ff 10>',
  ])('round-trips through parsing and formatting: %s', (text) => {
    expect(formatValue(parseValue(text))).toBe(text)
  })

  it.each(['', '01', '.5', '{a: 1}', '{"a": 1, "a": 2}', '[1 2]', '<0>', '<0G>', '"a', 'nulls', '1.', '@'])(
    'is rejected if it is malformed: %j',
    (text) => {
      expect(() => parseValue(text)).toThrow()
    },
  )

  it('may be abbreviated', () => {
    expect(expand('"⟨ab × 3⟩⟨U+00A0⟩"')).toBe('"ababab\u00a0"')
    expect(() => expand('⟨ab⟩')).toThrow('enclose')
  })
})
