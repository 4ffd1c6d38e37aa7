import { expect, test } from 'vitest'
import { readAhead } from './read-ahead.ts'

async function* pages(events: string[]) {
  for (const page of [1, 2]) {
    events.push(`read ${page}`)
    yield page
  }
  throw new Error('the third page is lost')
}

test('one page is read ahead, and its error follows the pages before it', async () => {
  const events: string[] = []
  const consume = async () => {
    for await (const page of readAhead(pages(events))) events.push(`used ${page}`)
  }
  await expect(consume()).rejects.toThrow('the third page is lost')
  expect(events).toEqual(['read 1', 'read 2', 'used 1', 'used 2'])
})

test('a consumer that stops does not receive the error of a later page', async () => {
  const events: string[] = []
  for await (const page of readAhead(pages(events))) if (page === 2) break
  expect(events).toEqual(['read 1', 'read 2'])
})
