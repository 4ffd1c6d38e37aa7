import { PassThrough } from 'node:stream'
import { text as readAll } from 'node:stream/consumers'
import { afterEach, describe, expect, test } from 'vitest'
import { connectSession } from '../../connect.ts'
import { type Behaviour, committed, FakeServer, failed, programs, text } from '../../testing/fake-server.ts'
import { kindOf, wireOf } from '../../testing/wire.ts'
import { listValue } from '../../wire/parts.ts'
import { repl } from './repl.ts'

const cleanups: (() => void)[] = []

afterEach(() => {
  for (const close of cleanups.splice(0).reverse()) close()
})

/** Feeds the lines to a REPL and returns its output. `behave` controls how the fake server responds. */
async function transcript(lines: readonly string[], behave?: Behaviour): Promise<string> {
  const server = await FakeServer.start(behave)
  cleanups.push(() => server.stop())
  const session = await connectSession(server.address)
  cleanups.push(() => session.close())
  const input = new PassThrough()
  const output = new PassThrough()
  input.end(lines.map((line) => `${line}\n`).join(''))
  await repl({ session, input, output, timeoutMs: 50_000 })
  output.end()
  return readAll(output)
}

describe('the REPL', () => {
  test('sends the program at an empty line, and prints its reads in order', async () => {
    const sent: string[] = []
    const reads = { a: text('AAA'), b: text('BBB') }
    const shown = await transcript(
      ['a = get "a";', 'b = get "b";', 'put "c" a + b;', ''],
      programs(({ request, reply }) => {
        if (request.kind?.$case === 'program') sent.push(request.kind.value.text)
        reply(committed(reads))
      }),
    )
    expect(sent).toEqual(['a = get "a";\nb = get "b";\nput "c" a + b;'])
    expect(shown).toBe('> . . . sending request...\nresult: {"a": "AAA", "b": "BBB"}\n')
  })

  test('prints the result even if it is empty, and the return value unless it is null', async () => {
    expect(await transcript(['put "a" 1;', ''])).toBe('> . sending request...\nresult: {}\n')
    const returning = programs(({ reply }) => reply(committed({}, wireOf({ $case: 'float', value: 4 }))))
    expect(await transcript(['return 4.0;', ''], returning)).toBe('> . sending request...\nresult: {}\nvalue: 4.0\n')
  })

  test('suggests .use for an unknown function, even if the modules cannot be listed', async () => {
    const failing = (advice: string) =>
      programs(({ reply }) => reply(failed('unknown_name', `there is no function customer; ${advice}`)))
    const lines = ['get customer(42);', '']
    expect(await transcript(lines, failing('see docs/reference/functions.md'))).toContain(
      '\nif a module declares customer, select it with .use NAME or .use ./FILE\n',
    )
    expect(await transcript(lines, failing('did you mean custom?'))).toMatch(/did you mean custom\?\n$/)
  })

  test('prints why a program was aborted', async () => {
    const aborting = programs(({ reply }) =>
      reply({ $case: 'aborted', value: { value: text('short'), reads: [{ key: 'a', value: text('1') }] } }),
    )
    expect(await transcript(['abort "short";', ''], aborting)).toBe(
      '> . sending request...\nresult: {"a": "1"}\naborted: "short"\n',
    )
  })

  test("adds a caret if the server's message has none, counting columns in code points", async () => {
    const wrong = programs(({ reply }) => {
      const value = {
        code: 'type_error',
        message: 'no',
        unknown: false,
        position: { line: 2, column: 5 },
        retryAfterMs: 0,
      }
      reply({ $case: 'failed', value })
    })
    expect(await transcript(['x = 1;', '\t"😀"+1;', ''], wrong)).toContain('error: no\n\t"😀"+1;\n\t   ^\n')
    const drawn = programs(({ reply }) => reply(failed('syntax_error', 'no\nget\n  ^')))
    expect(await transcript(['get', ''], drawn)).toContain('request...\nerror: no\nget\n  ^\n')
  })

  test('continues after a program fails', async () => {
    let count = 0
    const behave = programs(({ reply }) => reply(count++ === 0 ? failed('type_error', 'no') : committed({})))
    expect(await transcript(['a', '', 'b', ''], behave)).toBe(
      '> . sending request...\nerror: no\n> . sending request...\nresult: {}\n',
    )
  })

  test('runs the last program of piped input without a trailing empty line', async () => {
    expect(await transcript(['put "a" 1;'])).toBe('> . sending request...\nresult: {}\n')
  })

  test('treats an empty line inside a string, a comment or brackets as part of the program', async () => {
    const sent: string[] = []
    const behave = programs(({ request, reply }) => {
      if (request.kind?.$case === 'program') sent.push(request.kind.value.text)
      reply(committed({}))
    })
    const given = [
      ['/* no longer:', '', 'delete "keep";', '', '*/', 'put "a" 1;'],
      ['put "a" "one', '', '  ', 'two";'],
      ['if a {', '', '}', 'else { get "b"; }'],
    ]
    await transcript(
      given.flatMap((lines) => [...lines, '']),
      behave,
    )
    expect(sent).toEqual(given.map((lines) => lines.join('\n')))
    sent.length = 0
    // The string is never closed. The whole input is sent, so that the server reports the error.
    await transcript(['get "a', '', 'get "b";', ''], behave)
    expect(sent).toEqual(['get "a\n\nget "b";\n'])
  })

  test('ignores empty lines and reports unknown commands', async () => {
    expect(await transcript(['', '.nothing', ''])).toBe('> > .nothing is not a command; .help lists them\n> ')
    expect(await transcript(['.stats'])).toBe('> .stats is not a command; did you mean .status?\n')
  })

  test('recognizes commands with leading spaces, without the dot, and by common aliases', async () => {
    for (const quit of ['.quit', 'quit', 'exit', 'exit;', 'quit()', 'QUIT', '.exit', '\\q', ' .quit ']) {
      expect(await transcript([quit, 'put "a" 1;', ''])).toBe('> ')
    }
    for (const help of ['help', 'HELP', 'help;', '?', '  .help'])
      expect(await transcript([help])).toContain('an empty line sends it')
    for (const status of [' .status', 'status']) expect(await transcript([status])).toMatch(/address +role +lag/)
    expect(await transcript(['help slice'])).toMatch(/^> slice\(/)
    // A REPL command name, such as `time`, can still be used as a variable name.
    expect(await transcript(['time = now();', ''])).toBe('> . sending request...\nresult: {}\n')
  })

  test('.param sets parameters, which are sent only with the programs that use them', async () => {
    const sent: unknown[] = []
    const behave = programs(({ request, reply }) => {
      if (request.kind?.$case !== 'program') return
      sent.push(request.kind.value.parameters.map(({ name, value }) => [name, kindOf(value)?.value]))
      reply(sent.length < 3 ? committed({}) : failed('missing_parameter', 'the parameter $c is missing'))
    })
    const lines = ['.param', '.param a "x y"', 'param $b = [1]', '.param a', '.param', '.param c', '.param 1 2']
    const shown = await transcript([...lines, 'put $a $b;', '', 'get $a; // $b', '', 'get $c;', ''], behave)
    expect(shown.split('\n').slice(0, 8)).toEqual([
      '> no parameter is set',
      '> $a = "x y"',
      '> $b = [1]',
      '> $a = "x y"',
      '> $a = "x y"',
      '$b = [1]',
      '> $c is not set',
      '> specify a name and a value: .param key "visits"',
    ])
    const b = ['b', { items: [{ kind: { $case: 'int', value: 1n } }] }]
    expect(sent).toEqual([[['a', 'x y'], b], [['a', 'x y']], []])
    expect(shown).toContain('error: the parameter $c is missing\n.param sets one: .param name value\n')
    expect(await transcript(['.param a 1e999'])).toMatch(
      /^> error: \.param a: .* use double quotes to pass it as a string\.\n/,
    )
  })

  test('rejects input that is not UTF-8', async () => {
    expect(await transcript(['put "city" "Z\ufffdrich";', ''])).toMatch(
      /^> \. error: the program has characters that are not UTF-8/,
    )
  })

  test('treats a piped expression as a program, and waits for an empty line', async () => {
    expect(await transcript(['get "a"', ';', ''])).toBe('> . . sending request...\nresult: {}\n')
  })

  test('explains why a command is unavailable', async () => {
    expect(await transcript(['.kill 2', '.edit'])).toMatch(/only at the prompt of npm start.*needs a terminal/s)
  })

  test('.quit exits and ignores the remaining input', async () => {
    expect(await transcript(['.quit', 'put "a" 1;', ''])).toBe('> ')
  })

  test('.time reports how long each program took', async () => {
    expect(await transcript(['.time', 'put "a" 1;', ''])).toMatch(/result: {}\ntime: \d+\.\d ms\n/)
  })

  test('.help lists the commands and functions, or describes a single one', async () => {
    const help = await transcript(['.help'])
    for (const command of ['.help', '.status', '.explain', '.param', '.keys', '.time', '.quit'])
      expect(help).toContain(`\n${command}`)
    for (const word of ['abort value;', 'slice', '??']) expect(help).toContain(word)
    for (const line of help.split('\n')) expect(line.length).toBeLessThanOrEqual(100)
    expect(await transcript(['.help slice'])).toMatch(/^> slice\(x, from, to\?\): .+\n$/)
    expect(await transcript(['.help limit'])).toMatch(/^> scan … after key limit n: /)
    expect(await transcript(['.help .keys'])).toMatch(/^> \.keys \[prefix\]: /)
    expect(await transcript(['.help nonsense'])).toBe('> nonsense is not a keyword or function; .help lists them\n')
  })

  test('.status shows the servers', async () => {
    expect(await transcript(['.status verbose'])).toMatch(/address +role +ballot/)
  })

  test('.explain explains its argument or the next program, without sending it', async () => {
    const sent: unknown[] = []
    const behave = programs(({ request, reply }) => {
      sent.push(request)
      reply(committed({}))
    })
    const shown = await transcript(['.explain get "a";', '.explain', 'put "b"', '1;', '', 'get "c";', ''], behave)
    expect(shown).toMatch(/^> kind: +only reads\nreads: +"a"\n/)
    expect(shown).toMatch(/an empty line ends it\n> \. \. kind: +can write\nwrites: +"b"\n/)
    expect(shown).toMatch(/> \. sending request\.\.\.\nresult: {}\n> $|> \. sending request\.\.\.\nresult: {}\n$/)
    expect(sent).toHaveLength(1)
    expect(await transcript(['.explain get;'])).toMatch(/^> error: .*\nget;\n {3}\^\n/)
  })

  test('.keys lists the keys with a prefix, and indicates when there are more', async () => {
    const asked: unknown[] = []
    const keys = Array.from({ length: 101 }, (_, index) => text(`k${index}`))
    const behave = programs(({ request, reply }) => {
      if (request.kind?.$case !== 'program') return
      asked.push(request.kind.value.parameters.map(({ value }) => kindOf(value)?.value))
      reply(committed({}, listValue(asked.length > 1 ? [] : keys)))
    })
    const shown = await transcript(['.keys k', '.keys "x y"'], behave)
    expect(asked).toEqual([['k'], ['x y']])
    expect(shown).toContain('> "k0"\n"k1"\n')
    expect(shown).toContain('"k99"\n… and more\n> no matching keys\n')
    expect(shown).not.toContain('"k100"')
  })
})
