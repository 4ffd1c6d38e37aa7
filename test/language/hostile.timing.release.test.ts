import fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { compile, LanguageError, limits } from '../../lang/index.ts'
import { errorOf } from '../../lang/testing/errors.ts'
import { Memory } from '../../lang/testing/memory.ts'
import { rounds } from '../support/rounds.ts'
import { arbitraryFrom, type Choices } from './choices.ts'
import { callChain, fillToByteLimit, nests } from './extremes.ts'
import { mutated, mutations } from './mutate.ts'
import { randomModule } from './random-module.ts'
import { randomCase } from './random-tree.ts'

/** The maximum length of an error message. A message longer than one screen is not useful. */
const MESSAGE_UNITS_MAX = 600

/**
 * Compiles and runs a program. The only acceptable failure is a `LanguageError` with a short message. `stack` is the
 * number of stack frames to use up beforehand.
 */
function runsWithoutCrash(text: string, stack = 0): boolean {
  if (stack > 0) return runsWithoutCrash(text, stack - 1)
  try {
    const program = compile(text)
    program.knownKeys(new Map())
    program.run(new Memory(), new Map())
  } catch (error) {
    if (!(error instanceof LanguageError)) throw error
    expect(error.message.length).toBeLessThanOrEqual(MESSAGE_UNITS_MAX)
  }
  return true
}

describe('a deeply nested program', () => {
  test.each(nests)('is accepted at the nesting limit and rejected beyond it: %s', (_name, { nest, levels }) => {
    const most = Math.floor(limits.nestingMax / levels)
    compile(nest(most))
    for (const depth of [most + 1, 200, 2_000]) {
      const error = errorOf(() => compile(nest(depth)))
      expect(error).toMatchObject({ code: 'limit_exceeded', limit: { name: 'nestingMax' } })
    }
    // At this depth, the program exceeds either the nesting limit or the size limit.
    expect(errorOf(() => compile(nest(10_000))).code).toBe('limit_exceeded')
  })

  test.each([
    ['negated keys', '!get(', '"a"', ')'],
    ['negations and parentheses', '!(', 'true', ')'],
    ['negations of keys that are mixed with sums', '!!!get("a"+', '"a"', ')'],
    ['many negations before each parenthesis', `${'!'.repeat(60)}get (`, '"a"', ')'],
    ['unclosed brackets of all kinds', '([{', '', ''],
    ['unmatched closing brackets', ')]}!', '', ''],
    ['blocks and expressions', 'if (!(get ("a" + get ("b")) == "c")) {', '', '}'],
    ['scans after scans in parentheses', 'scan (scan a after ', 'a', ')'],
    ['scans, signs and brackets', '-scan a limit -a[', '0', ']'],
    ['nested maps with computed keys', '{("a"): {"b": ', '0', '}}'],
    ['templates and maps', '$"{ {a: ', '1', '}.a}"'],
    ['templates that are closed by other brackets', '$"{)]', '1', '}"'],
    ['negations in the later values of templates', '!$"{1}{!', 'true', '}"'],
    ['scans after templates', 'scan $"{1}" after ', 'a', ''],
    ['scans after calls', 'scan key(1) after ', 'a', ''],
    ['scans after optional steps', 'scan a from a?.in to ', 'a', ''],
    ['conditionals in the middle', 'a ? ', '1', ' : 2'],
    ['keywords as member names', 'a.scan.get[a.if.for(', '', ')]'],
  ])('causes no crash at any depth: %s', (_name, open, middle, close) => {
    for (const prefix of ['', 'x = ']) {
      for (const depth of [1, 2, 3, 7, 15, 16, 20, 21, 31, 32, 33, 63, 64, 65, 70]) {
        runsWithoutCrash(`${prefix}${open.repeat(depth)}${middle}${close.repeat(depth)};`)
      }
      runsWithoutCrash(prefix + open.repeat(900) + middle + close.repeat(900))
    }
  })

  test('does not overflow a stack that is already partly used', () => {
    for (const [, { nest, levels }] of nests) {
      expect(runsWithoutCrash(nest(Math.floor(limits.nestingMax / levels)), 1_000)).toBe(true)
    }
  })
})

describe('a chain of calls', () => {
  /** Builds the longest allowed call chain, with every call nested `depth` levels deep. */
  const nestedChain = (open: string, close: string, depth: number) =>
    callChain(
      limits.callDepthMax,
      (call) => `l = [1]; x = ${open.repeat(depth)}${call}${close.repeat(depth)}; return 1`,
    )

  test.each([
    ['comprehensions', '[', ' for a in l]'],
    ['maps', '{a: ', '}'],
    ['functions', 'abs(', ')'],
    ['templates', '$"{', '}"'],
  ])('does not overflow the stack at the limit if every call is nested in %s', (_name, open, close) => {
    // `callNestingMax` limits the total nesting depth of a call chain, so divide that budget evenly among the calls.
    // Reserve two levels for the final `return 1`, and two for each caller's `x = p()`.
    const text = nestedChain(open, close, Math.floor((limits.callNestingMax - 2) / (limits.callDepthMax - 1)) - 2)
    expect(runsWithoutCrash(text, 1_000)).toBe(true)
    expect(new Memory().run(text).value).toBe(1n)
  })

  test('is rejected if operators make its syntax trees too deep', () => {
    expect(errorOf(() => compile(nestedChain('[', '] && l || l ? l : l', 10))).limit?.name).toBe('callNestingMax')
  })

  test('can be as long as the limit', () => {
    expect(new Memory().run(callChain(limits.callDepthMax, (call) => `return 1 + ${call}`)).value).toBe(
      BigInt(limits.callDepthMax),
    )
  })

  test.each([limits.callDepthMax + 1, 750])('is rejected if it has %i programs', (length) => {
    expect(errorOf(() => compile(callChain(length, (call) => call))).limit?.name).toBe('callDepthMax')
  })

  test('stops at the cost limit if the number of calls grows exponentially', () => {
    const text = callChain(limits.callDepthMax, (call) => `${call};`.repeat(10))
    expect(errorOf(() => new Memory().run(text)).limit?.name).toBe('costMax')
  })
})

describe('a maximum-size program', () => {
  test('can run a thousand statements', { timeout: 120_000 }, () => {
    const store = new Memory()
    store.run(`put "n" "";${'put "n" get "n" + "x";'.repeat(1_000)}`)
    expect(store.get('n')?.value).toBe('x'.repeat(1_000))
    expect(store.get('n')?.version).toBe(1_000)
  })

  test('is rejected quickly if it exceeds the byte limit', () => {
    for (const text of [
      `x = "${'a'.repeat(2 ** 20)}";`,
      `x = ${'1'.repeat(2 ** 20)};`,
      `x = 1.${'1'.repeat(2 ** 20)};`,
      `${'x'.repeat(2 ** 20)} = 1;`,
      ' '.repeat(2 ** 24),
      `"${'é'.repeat(limits.programBytesMax / 2)}"`,
    ]) {
      const startMs = performance.now()
      expect(errorOf(() => compile(text))).toMatchObject({ code: 'limit_exceeded', limit: { name: 'programBytesMax' } })
      expect(performance.now() - startMs).toBeLessThan(1_000)
    }
  })

  test.each([
    ['an int', fillToByteLimit('x = ', '9', ';')],
    ['a float', `x = ${fillToByteLimit('1.', '9', '')};`.slice(0, limits.programBytesMax - 1)],
    ['an exponent', fillToByteLimit('x = 1e', '9', ';')],
    ['a name', fillToByteLimit('', 'x', '')],
    ['a parameter', fillToByteLimit('$', 'x', '')],
    ['a member', fillToByteLimit('x = {}.', 'x', ';')],
    ['an unknown function', fillToByteLimit('x = ', 'x', '();')],
    ['a key', fillToByteLimit('get "', 'x', '";')],
    ['an unclosed string', fillToByteLimit('get "', '😀', '')],
    ['an unclosed comment', fillToByteLimit('/*', '*', '')],
    ['one line before an error', fillToByteLimit('', ' ', ';;')],
    ['an unclosed template', fillToByteLimit('get $"{1}', '😀', '')],
    ['an optional member', fillToByteLimit('x = 1?.', 'x', ';')],
    ['a call as a statement', fillToByteLimit('', 'x', '();')],
    ['the name of a module', fillToByteLimit('module ', 'x', '; export program p() { return 1 / 0; }')],
    ['the name of a program', fillToByteLimit('module m; export program ', 'x', '() { return 1 / 0; }')],
    ['the name of an argument', fillToByteLimit('module m; export program p(', 'x', ': int) {}')],
    ['the name of a field', fillToByteLimit('module m; export program p(): {', 'x', ': int} { return {}; }')],
    ['a type', fillToByteLimit('module m; export program p(a: ', 'x', ') {}')],
    ['signs', fillToByteLimit('', '?', '')],
  ])('produces at most a short error message if it contains one huge token: %s', (_name, text) => {
    expect(runsWithoutCrash(text)).toBe(true)
  })
})

describe('garbage input', () => {
  const unit = (choices: Choices) =>
    String.fromCharCode(choices.pick([choices.below(128), choices.below(65_536), 0xd800]))

  test('causes no crash: arbitrary text', () => {
    fc.assert(
      fc.property(
        fc.string({ unit: 'binary', maxLength: 200 }),
        (text) => runsWithoutCrash(text) && runsWithoutCrash(`put "k" "${text}";`),
      ),
      { numRuns: rounds(500, 150) },
    )
  })

  test('causes no crash: arbitrary UTF-16 code units or bytes', () => {
    const units = arbitraryFrom((choices) => choices.list(60, () => unit(choices)).join(''))
    fc.assert(
      fc.property(
        units,
        (text) =>
          runsWithoutCrash(text) && runsWithoutCrash(`put "k" "${text}";`) && runsWithoutCrash(`/*${text}*/ get "k";`),
      ),
      { numRuns: rounds(500, 150) },
    )
    const bytes = fc.uint8Array({ maxLength: 100 }).map((data) => Buffer.from(data))
    fc.assert(
      fc.property(
        bytes,
        (data) => runsWithoutCrash(data.toString('latin1')) && runsWithoutCrash(data.toString('utf8')),
      ),
      { numRuns: rounds(500, 150) },
    )
  })

  test('causes no crash: random sequences of tokens', { timeout: 120_000 }, () => {
    const token = fc.constantFrom(
      ...['get', 'put', 'if', 'else', 'for', 'in', 'return', 'abort', 'exists', 'version', 'scan', 'after', 'limit'],
      ...['true', 'null', 'delete', 'x', '__proto__', 'len', '$p', '$', '"a"', '"', '"\\ud800"', '"\\u0000"', '\\'],
      ...['=', '==', '!', '!=', '<', '<=', '&&', '||', '??', '?', '+', '-', '*', '/', '%', '.', ',', ':', ';', ';'],
      ...['(', ')', '{', '}', '[', ']', '//', '/*', '*/', '\n', '1', '0', '1.5', '1e999', '9223372036854775808', '01'],
      ...['?.', "'", '$"', '$"{', '}{', '}"', '{{', '}}', 'continue', 'key', 'module m;', 'export', 'program', 'int'],
    )
    const soup = fc.array(token, { maxLength: 30 })
    fc.assert(
      fc.property(soup, (tokens) => runsWithoutCrash(tokens.join(' ')) && runsWithoutCrash(tokens.join(''))),
      { numRuns: rounds(800, 200) },
    )
  })

  test('causes no crash: programs with a missing, duplicated or changed token', { timeout: 120_000 }, () => {
    const changed = arbitraryFrom((choices) => {
      const { tokens } = choices.chance(30) ? randomModule(choices, true, 6) : randomCase(choices, true, 20)
      const once = mutated(choices, tokens, choices.pick(mutations))
      return choices.chance(50) ? once : mutated(choices, once.split(' '), choices.pick(mutations))
    })
    fc.assert(
      fc.property(changed, (text) => runsWithoutCrash(text)),
      { numRuns: rounds(800, 200) },
    )
  })

  test('causes no crash: keys, variables and parameters named after JavaScript properties', () => {
    for (const name of ['__proto__', 'constructor', 'toString', 'hasOwnProperty', 'valueOf', 'then']) {
      const store = new Memory()
      const text = `${name} = $${name}; put "${name}" {${name}: ${name}, "a": ${name}}; return get "${name}";`
      expect(store.run(text, Object.fromEntries([[name, 1n]])).value).toEqual(
        new Map(['a', name].sort().map((key) => [key, 1n])),
      )
      expect(errorOf(() => compile(`x = ${name}();`)).code).toBe('unknown_name')
      expect(errorOf(() => compile(`x = ${name};`)).code).toBe('unknown_name')
      expect(errorOf(() => new Memory().run('', Object.fromEntries([[name, 1n]]))).code).toBe('unknown_parameter')
      expect(new Memory().run(`return {}.${name};`).value).toBeNull()
    }
  })

  test('is rejected with invalid_key when used as a key', () => {
    for (const key of ['\u0000', 'a\u0000', 'k'.repeat(1_025), 'é'.repeat(513), '']) {
      const literal = JSON.stringify(key)
      for (const text of [
        `get ${literal};`,
        `put ${literal} 1;`,
        `x = ${literal}; delete x;`,
        `x = version (${literal} + "");`,
      ]) {
        expect(errorOf(() => new Memory().run(text)).code).toBe('invalid_key')
      }
      expect(errorOf(() => new Memory().run('get $k;', { k: key })).code).toBe('invalid_key')
    }
    const longest = 'é'.repeat(512)
    expect(new Memory().run('put $k 1; return exists $k;', { k: longest }).value).toBe(true)
  })
})
