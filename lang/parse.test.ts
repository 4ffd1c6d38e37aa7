import { expect, test } from 'vitest'
import { type ParseJob, parseInTurns } from './parse.ts'
import { scan } from './scan.ts'

const jobOf = (text: string): ParseJob => ({ type: 'parse', shape: scan(text).shape })
const listOf = (items: number) => `x = [${Array(items).fill('1').join()}];`

test('any number of different statements is parsed in turns, one in each', () => {
  const statements = Array.from({ length: 50 }, (_, items) => listOf(items))
  const turns = parseInTurns(jobOf(statements.join('')))
  expect([...(turns ?? [])]).toHaveLength(statements.length - 1)
})

test('a statement that is too large for a turn is left to another thread', () => {
  expect(parseInTurns(jobOf(`get "a"; ${listOf(98)}`))).not.toBeNull()
  expect(parseInTurns(jobOf(`get "a"; ${listOf(99)}`))).toBeNull()
})
