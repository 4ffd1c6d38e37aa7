import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { PassThrough } from 'node:stream'
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest'
import type { WireValue } from '../../../proto/wire/wire-value.ts'
import { connectSession } from '../../connect.ts'
import { type Behaviour, committed, FakeServer, programs, text } from '../../testing/fake-server.ts'
import { Screen } from '../../testing/screen.ts'
import { listValue, mapValue } from '../../wire/parts.ts'
import { History } from './history.ts'
import { repl } from './repl.ts'

const cleanups: (() => void)[] = []

beforeEach(() => {
  const directory = mkdtempSync(join(tmpdir(), 'decree-repl-'))
  cleanups.push(() => rmSync(directory, { recursive: true }))
  vi.stubEnv('DECREE_HISTORY', join(directory, 'history'))
  vi.stubEnv('TERM', 'xterm')
})

afterEach(() => {
  vi.unstubAllEnvs()
  for (const close of cleanups.splice(0).reverse()) close()
})

/**
 * Starts a REPL on a fake terminal. In the returned object, `type` sends keystrokes, and `until` waits for an assertion
 * to pass.
 */
async function start(options: ConstructorParameters<typeof Screen>[0] = {}, behave?: Behaviour) {
  const server = await FakeServer.start(behave)
  cleanups.push(() => server.stop())
  const session = await connectSession(server.address)
  cleanups.push(() => session.close())
  const screen = new Screen(options)
  const input = new PassThrough()
  const ended = repl({ session, input, output: screen, terminal: true, timeoutMs: 5_000 })
  const until = (check: () => void) => vi.waitFor(check, { timeout: 50_000, interval: 5 })
  await until(() => expect(screen.lines[0]).toBe('>'))
  const type = (keys: string) => input.write(keys)
  const shows = (line: string) => until(() => expect(screen.lines).toContain(line))
  const last = () => screen.lines.findLastIndex((line) => line !== '')
  const quit = () => {
    type('.quit\r')
    return ended
  }
  return { server, screen, type, until, shows, last, quit }
}

const LEFT = '\x1b[D'
const UP = '\x1b[A'
const DOWN = '\x1b[B'
const PASTE = '\x1b[200~'
const PASTE_END = '\x1b[201~'
const CTRL_C = '\x03'

function sentTo({ programs: requests }: FakeServer): readonly string[] {
  return requests.flatMap(({ kind }) => (kind?.$case === 'program' ? [kind.value.text] : []))
}

describe('the REPL on a terminal', () => {
  test('highlights the line as it is typed, without moving the cursor', async () => {
    const { screen, type, until, quit } = await start()
    type('put "k" 1')
    await until(() => expect(screen.styles(0)).toEqual(['34 put', '32 "k"', '35 1']))
    expect(screen.lines[0]).toBe('> put "k" 1')
    expect(screen.cursor).toEqual([0, 11])
    type(`${LEFT}${LEFT}x`)
    await until(() => expect(screen.styles(0)).toEqual(['34 put', '32 "k"', '35 1']))
    await until(() => expect(screen.lines[0]).toBe('> put "k"x 1'))
    expect(screen.cursor).toEqual([0, 10])
    type('\x15')
    await until(() => expect(screen.lines[0]).toBe('>  1'))
    type('\x05\x15')
    await quit()
  })

  test('highlights a string that spans several lines', async () => {
    const { screen, type, until, quit } = await start()
    type('put "k" "a\r')
    type('b" 2')
    await until(() => expect(screen.styles(1)).toEqual(['32 b"', '35 2']))
    expect(screen.styles(0)).toEqual(['34 put', '32 "k"', '32 "a'])
    type(CTRL_C)
    await quit()
  })

  test('highlights a wrapped line in place', async () => {
    const { screen, type, until, quit } = await start({ columns: 20, rows: 10 })
    const line = 'put "aaaaaaaaaaaaaaaaaaaaaaaaa" 12;'
    type(line)
    await until(() => expect(screen.styles(1)).toEqual(['32 aaaaaaaaaaaa"', '35 12']))
    expect(screen.lines.join('')).toBe(`> ${line}`)
    expect(screen.cursor).toEqual([1, 17])
    type('\x05\x15')
    await quit()
  })

  test('supports joining, splitting and moving between lines, and undo', async () => {
    const { screen, type, until, quit } = await start()
    const steps = [
      ['a = 1;\r\nb = 2;', '> a = 1;|. b = 2;'],
      ['\x01\x7f', '> a = 1;b = 2;'],
      ['\x1f', '> a = 1;|. b = 2;'],
      [`${LEFT}\r\tc`, '> a = 1;|.   c|. b = 2;'],
      ['\x02\x0b\x06\x19', '> a = 1;|.|. cb = 2;'],
      [`${UP}\x15\x04\x04`, '> a = 1;|. cb = 2;'],
    ] as const
    for (const [keys, lines] of steps) {
      type(keys)
      await until(() => expect(screen.lines.join('|')).toBe(lines))
    }
    type(CTRL_C)
    await quit()
  })

  test('handles a paste that arrives in chunks or starts with a command; Ctrl-C cancels an unfinished one', async () => {
    const { type, shows, quit } = await start()
    for (const chunk of [PASTE, '.param a 1\r', 'get $a;\x1b[20', '1~\r']) type(chunk)
    await shows('$a = 1')
    await shows('> get $a;')
    type(`${PASTE}lost${CTRL_C}`)
    await quit()
  })

  test.each([
    ['of several pasted lines', [`.explain ${PASTE}get "a";\rput "a" 1;${PASTE_END}\r\r`]],
    ['after a cancelled search', ['.explain\rput "a" 1;\x12', CTRL_C, '\r\r']],
  ])('.explain %s sends nothing', async (_, [first = '', ...rest]) => {
    const { server, screen, type, until, quit } = await start()
    type(first)
    await until(() => expect(screen.lines.join()).toContain('put "a" 1;'))
    for (const keys of rest) type(keys)
    await until(() => expect(screen.lines.join()).toMatch(/writes:? +"a"/))
    await quit()
    expect(sentTo(server)).toEqual([])
  })

  test('Ctrl-C cancels a request, and discards what was typed ahead', async () => {
    const { server, screen, type, until, quit } = await start(
      {},
      programs(() => {}),
    )
    type('get "a";\r\rget "b";\r\r')
    await until(() => expect(sentTo(server)).toHaveLength(1))
    type(CTRL_C)
    await quit()
    expect(screen.lines.join()).toMatch(/error: .*cancelled/)
    expect(sentTo(server)).toEqual(['get "a";'])
  })

  test('highlights pasted lines before sending them', async () => {
    const { screen, type, shows, quit } = await start()
    type('put "a" 1;\rput "b" 2;\r\r')
    await shows('result: {}')
    const row = screen.lines.indexOf('> put "a" 1;')
    expect(screen.styles(row)).toEqual(['34 put', '32 "a"', '35 1'])
    await quit()
  })

  test('highlights a line recalled from the history, but not a command', async () => {
    const { screen, type, until, last, shows, quit } = await start()
    type('get "a";\r\r')
    await shows('result: {}')
    type(UP)
    await until(() => expect(screen.styles(last())).toEqual(['34 get', '32 "a"']))
    type('\x15.explain get')
    await until(() => expect(screen.lines[last()]).toBe('> .explain get'))
    expect(screen.styles(last())).toEqual([])
    type('\x15')
    await quit()
  })

  test('prints one element per line if a result is wider than the terminal', async () => {
    const list = (...items: WireValue[]): WireValue => listValue(items)
    const map = (...pairs: [string, WireValue][]): WireValue => {
      return mapValue(pairs.map(([key, value]) => ({ key, value })))
    }
    const entry = (key: string) => list(text(key), map(['city', text('Oslo')], ['name', text('Ann')]))
    const value = list(entry('user/ann'), entry('a long key that does not fit'), list())
    const { screen, type, shows, quit } = await start(
      { columns: 50 },
      programs(({ reply }) => reply(committed({ k: text('x') }, value))),
    )
    type('return scan "";\r\r')
    await shows(']')
    expect(screen.lines.slice(screen.lines.indexOf('sending request...') + 1).slice(0, 8)).toEqual([
      '[',
      '  ["user/ann", {"city": "Oslo", "name": "Ann"}],',
      '  [',
      '    "a long key that does not fit",',
      '    {"city": "Oslo", "name": "Ann"}',
      '  ],',
      '  []',
      ']',
    ])
    await quit()
  })

  test('uses no colours if the terminal does not support them', async () => {
    const { screen, type, shows, quit } = await start({ colours: false })
    type('put "a" 1;\r\r')
    await shows('result: {}')
    expect(screen.lines.flatMap((_, row) => screen.styles(row))).toEqual([])
    await quit()
  })

  test('Tab completes a function and shows its signature without disturbing the line', async () => {
    const { screen, type, until, last, quit } = await start()
    type('x = sli\t')
    await until(() => expect(screen.lines.some((line) => line.startsWith('slice(x, from, to?): '))).toBe(true))
    await until(() => expect(screen.lines[0]).toBe('> x = slice('))
    await until(() => expect(screen.styles(0)).toContain('36 slice'))
    type('a, 1')
    await until(() => expect(screen.lines[last()]).toBe('> x = slice(a, 1'))
    type('\x05\x15')
    await quit()
  })

  test('Tab completes keys that were read or written, quoted and escaped', async () => {
    const reading = programs(({ reply }) => reply(committed({ 'user "1"': text('x') })))
    const { screen, type, until, last, shows, quit } = await start({}, reading)
    type('put "counter" 1;\r\r')
    await shows('result: {"user \\"1\\"": "x"}')
    type('get "us\t')
    await until(() => expect(screen.lines[last()]).toBe('> get "user \\"1\\""'))
    type('\x15put cou\t\x15put "cou\t')
    await until(() => expect(screen.lines[last()]).toBe('> put "counter"'))
    type('\x15')
    await quit()
  })

  test('treats a paste as one program, and sends it only when the user types an empty line', async () => {
    const { server, screen, type, until, shows, quit } = await start()
    expect(screen.isBracketedPaste).toBe(true)
    const program = '/* no:\r\rdelete "a"; */\r\tput "b" "x\ty";\r\rget "b";'
    type(`${PASTE}${program}\r\r${PASTE_END}`)
    await until(() => expect(screen.lines.slice(0, 3)).toEqual(['> /* no:', '.', '. delete "a"; */']))
    expect(screen.styles(0)).toEqual(['90 /* no:'])
    expect(server.programs).toEqual([])
    type('\r')
    await shows('result: {}')
    expect(sentTo(server)).toEqual([`${program.replaceAll('\r', '\n')}\n`])
    await quit()
    expect(screen.isBracketedPaste).toBe(false)
  })

  test('inserts pasted text at the cursor', async () => {
    const { screen, type, until, quit } = await start()
    type(`get "ad";${LEFT}${LEFT}${LEFT}`)
    type(`${PASTE}bc${PASTE_END}`)
    await until(() => expect(screen.lines[0]).toBe('> get "abcd";'))
    type(`${PASTE}1\r2${PASTE_END}`)
    await until(() => expect(screen.lines.slice(0, 2)).toEqual(['> get "abc1', '. 2d";']))
    type(CTRL_C)
    await quit()
  })

  test('the up arrow recalls whole programs, which can be edited', async () => {
    const { server, screen, type, until, last, shows, quit } = await start()
    type('get "a";\r// why\rget "b";\r\rget "c";\r\r')
    await shows('> get "c";')
    type(UP + UP)
    await until(() => expect(screen.lines.slice(last() - 2)).toEqual(['> get "a";', '. // why', '. get "b";']))
    type(DOWN)
    await until(() => expect(screen.lines[last()]).toBe('> get "c";'))
    type(`${UP}${UP} not${DOWN}\r\r`)
    await quit()
    const sent = ['get "a";\n// why\nget "b";', 'get "c";', 'get "a";\n// why not\nget "b";']
    expect(sentTo(server)).toEqual(sent)
    expect(new History(process.env.DECREE_HISTORY ?? '').entries).toEqual(['.quit', ...sent.toReversed()])
  })

  test('the up arrow keeps the input if no history matches, and recalls input discarded with Ctrl-C', async () => {
    const { screen, type, until, last, quit } = await start()
    type(`get "abc";${LEFT}${LEFT}${UP}x`)
    await until(() => expect(screen.lines[last()]).toBe('> get "abcx";'))
    type(CTRL_C)
    await until(() => expect(screen.lines[last()]).toBe('>'))
    type(UP)
    await until(() => expect(screen.lines[last()]).toBe('> get "abcx";'))
    type('\x15')
    await quit()
  })

  test('shows a hint if a bracket is still open or a command is typed inside a program', async () => {
    const { type, shows, quit } = await start()
    type('if a {\r')
    await shows('.')
    type('\r')
    await shows('{ of line 1 is not closed yet; Ctrl-C abandons the program')
    type('exit\r')
    await shows('this line was added to your program; Ctrl-C abandons the program')
    type(`${CTRL_C}${CTRL_C}`)
    await shows('use .quit or Ctrl-D to exit')
    await quit()
  })
})
