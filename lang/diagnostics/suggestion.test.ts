import { expect, test } from 'vitest'
import { suggestion } from './suggestion.ts'

const VARIABLES = ['DECREE_ROTATE', 'DECREE_MY_IP', 'DECREE_NODE_IPS']

test.each([
  ['totl', ['sum', 'total'], 'total'],
  ['toatl', ['total'], 'total'],
  ['totals', ['total', 'totals2'], 'total'],
  ['Total', ['total'], 'total'],
  ['lenght', ['len', 'length'], 'length'],
  ['mx', ['max'], 'max'],
  ['LENGTH', ['len', 'length'], 'length'],
  ['DECREE_ROTAET', VARIABLES, 'DECREE_ROTATE'],
  ['decree_rotate', VARIABLES, 'DECREE_ROTATE'],
  ['DECREE_NODE_IP', VARIABLES, 'DECREE_NODE_IPS'],
  ['DECREE_MYIP', VARIABLES, 'DECREE_MY_IP'],
  ['DECREE_MMY_IPP', VARIABLES, 'DECREE_MY_IP'],
])('for %s among %j, suggests %s', (name, known, meant) => {
  expect(suggestion(name, known)).toBe(`; did you mean ${meant}?`)
})

test.each([
  ['b', ['a', 'bc']],
  ['ab', ['cd']],
  ['total', ['balance']],
  ['total', []],
  ['', VARIABLES],
  ['DECREE_SERVICE_HOST', VARIABLES],
  ['DECREE_PORT', VARIABLES],
  ['DECREE_ROOT', VARIABLES],
])('for %s among %j, suggests nothing', (name, known) => {
  expect(suggestion(name, known)).toBe('')
})
