import { expect, test } from 'vitest'
import type { KeyChange } from '../../../proto/gen/decree/v1/store.ts'
import { batchJson } from '../../json/response.ts'
import { encodeProgram } from '../../program/program.ts'
import type { WholeBatch } from '../../watch/parts.ts'
import { batchEvent, resultEvent } from './events.ts'

const large = (letter: string) => encodeProgram('', { v: letter.repeat(40_000) }).parameters[0]!.value!

function change(fields: Partial<KeyChange> = {}): KeyChange {
  return { key: 'k', revision: 1, version: 0, value: large('a'), expiresMs: 0, created: 0, owner: '', ...fields }
}

function batch(fields: Partial<WholeBatch> = {}): WholeBatch {
  return { revision: 1, changes: [change()], merged: false, reset: false, bytes: 40_000, ...fields }
}

test('equal results share one buffer, and different results do not', () => {
  const event = resultEvent({ status: 'committed', value: large('a') })
  expect(event).toBeInstanceOf(Buffer)
  expect(resultEvent({ status: 'committed', value: large('a') })).toBe(event)
  expect(String(resultEvent({ status: 'aborted', value: large('a') }))).toContain('aborted')
  expect(String(resultEvent({ status: 'committed', value: large('b') }))).toContain('bbb')
})

test('equal batches share one buffer', () => {
  const [chunk] = batchEvent(batch(), '1')
  expect(chunk).toBeInstanceOf(Buffer)
  expect(batchEvent(batch(), '1').next().value).toBe(chunk)
})

test('a batch never receives the text of a similar batch', () => {
  const values = [{ value: large('b') }, { value: undefined }]
  const previous = [{}, ...values].map((fields) => ({ previous: change(fields) }))
  const changes = [{ key: 'l' }, { revision: 2 }, { version: 1 }, ...values, ...previous].map(change)
  const batches = [
    ...[0, 1, 2, 3, 6].map((length) => batch({ changes: Array.from({ length }, () => change()) })),
    ...[{ revision: 2 }, { cluster: 'c' }, { merged: true }, { reset: true }].map(batch),
    ...changes.map((one) => batch({ changes: [one] })),
  ]
  for (const one of batches)
    expect([...batchEvent(one, String(one.revision))].join('')).toBe(
      `id: ${one.revision}\ndata: ${[...batchJson(one)].join('')}\n\n`,
    )
})
