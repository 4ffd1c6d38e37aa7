import { describe, expect, it } from 'vitest'
import { shapeProblem } from './json-body.ts'

const problemOf = (text: string) => shapeProblem(Buffer.from(text))

describe('the JSON element limit', () => {
  it.each([
    ['elements', '[1,2]', 2],
    ['lists without commas between them', '[[[[1]]]]', 4],
    ['empty lists', '[[],[]]', 2],
    ['keys and values', '{"a":1,"b":{}}', 4],
  ])('counts %s', (_what, part, count) => {
    const fits = Math.floor(1_000_000 / (count + 1))
    expect(problemOf(`[${Array(fits).fill(part).join()}]`)).toBeUndefined()
    expect(
      problemOf(
        `[${Array(fits + 1)
          .fill(part)
          .join()}]`,
      ),
    ).toBe('has more than 1000000 elements')
  })
})
