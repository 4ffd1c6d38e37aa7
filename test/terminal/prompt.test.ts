import { afterAll, beforeAll, expect, test } from 'vitest'
import { type NodeWithFrontends, startWithFrontends } from '../support/frontends.ts'
import { openTerminal } from './terminal.ts'

let node: NodeWithFrontends

beforeAll(async () => {
  node = await startWithFrontends()
  await node.db.put('user/1', { name: 'Ann' })
})

afterAll(() => node?.stop())

async function openPrompt(variables = {}) {
  const terminal = await openTerminal('decree-client', { DECREE_SERVER_IP: node.address, ...variables })
  await terminal.endsWith('>')
  return terminal
}

test('each input produces one result, and errors point to the text as typed', async () => {
  const { type, endsWith, shows, tmux } = await openPrompt()
  await type('return get "user/1"\r\r')
  await endsWith('sending request...', '{"name": "Ann"}', '>')
  expect(await tmux('capture-pane', '-pe')).toContain('\x1b[32m"Ann"')
  await type('return get "nobody"\r\r')
  await endsWith('sending request...', 'null', '>')
  await type('.param n 2\r[1,\r$n];\r')
  await endsWith('> [1,', '. $n];', '[1, 2]', '>')
  await type('1 + "a"\r')
  await shows('(line 1, column 3)\n1 + "a"\n  ^\n>')
  await type('\x04')
  await endsWith('exit status 0')
})

test('all lines stay editable with wide characters, after a resize, and when taller than the screen', async () => {
  const { type, press, endsWith, text, tmux } = await openPrompt()
  await type(`a = "${'語'.repeat(40)}";\rb = 1;\rreturn len(a) + b;`)
  await press('Up', 'Left', '0', 'Up', 'End', 'Left', 'Left', 'BSpace')
  await endsWith(`> a = "${'語'.repeat(36)}`, '語語語";', '. b = 10;', '. return len(a) + b;')
  expect(await tmux('display', '-p', '#{cursor_y},#{cursor_x}')).toBe('1,6\n')
  await tmux('resize-window', '-x', '100')
  await endsWith(`> a = "${'語'.repeat(39)}";`, '. b = 10;', '. return len(a) + b;')
  await press('M-Enter')
  await endsWith('49', '>')

  await tmux('set-buffer', `n = 1;\n${'n += 1;\n'.repeat(40)}return n`)
  await tmux('paste-buffer', '-p')
  await endsWith('. return n')
  await press(...Array(41).fill('Up'), 'Left', '0')
  await endsWith('> n = 10;', ...Array(23).fill('. n += 1;'))
  await press('M-Enter')
  await endsWith('50', '>')
  expect((await text()).match(/n \+= 1/g)).toHaveLength(40)
})

test('Ctrl-R finds successively older entries, and can be cancelled', async () => {
  const { type, press, endsWith } = await openPrompt()
  await type('10 + 1\r10 + 2\r3\r\x1210')
  await endsWith('> 10 + 2', 'search history: 10_')
  await press('C-r', 'C-r')
  await endsWith('> 10 + 1', 'no match in history: 10_')
  await press('BSpace')
  await endsWith('> 10 + 2', 'search history: 1_')
  await press('C-r', 'Enter')
  await endsWith('> 10 + 1', '11', '>')
  await press('x', 'C-r', '3', 'C-g')
  await endsWith('11', '> x')
})

test('.edit hands the terminal to the editor, and keeps the program if the editor is interrupted', async () => {
  const EDITOR = `sh -c 'echo "editing $(cat "$0")"; read line; echo "$line" >> "$0"'`
  const { type, press, endsWith, shows } = await openPrompt({ EDITOR })
  await type('x = 6;\r.edit\r')
  await endsWith('editing x = 6;')
  await press('C-c')
  await shows('error: ')
  await endsWith('> x = 6;', '.')
  await type('\r.edit\r')
  await endsWith('result: {}', '> .edit', 'editing x = 6;')
  await type('return x * 7;\r')
  await endsWith('> x = 6;', '. return x * 7;', '.', 'Enter sends the program; Ctrl-C abandons it')
  await press('Enter')
  await endsWith('42', '>')
})

test('commands format their output for a terminal, and the prompt works with TERM=dumb', async () => {
  await node.db.run('for i in range(101) { put $"row/{100 + i}" {n: i}; }')
  const commands = ['scan row/', 'put k v', 'get k', `-e 'return 7'`].map((args) => `decree-client ${args}; `).join('')
  const variables = { DECREE_SERVER_IP: node.address }
  const { type, endsWith } = await openTerminal(`${commands}TERM=dumb decree-client`, variables)
  await endsWith('row/199  99', '(100 rows; use --limit or --after to see more)', 'OK', '"v"', '7', '>')
  await type('1 + 1\r')
  await endsWith('> 1 + 1', '2', '>')
})
