import { expect, test } from 'vitest'
import { openLocal } from '../../client/local.ts'
import { compile } from '../../lang/index.ts'
import { failureOf } from '../../node/exec/programs/run-program.ts'
import { decodeResult, encodeResult } from '../../node/exec/sessions/result-encoding.ts'

const MODULE = `module m;
program half(n: int): int { return n / 2; }
export program p(count: int, other: any): int { return half(other); }`

test('an error names the limit or the parameter that the server rejected', async () => {
  await using db = await openLocal()
  await expect(db.run('return 1', { extra: 1 })).rejects.toMatchObject({ code: 'unknown_parameter', subject: 'extra' })
  await expect(db.run(MODULE, { count: 'x', other: 1 })).rejects.toMatchObject({ code: 'type_error', subject: 'count' })
  await expect(db.run(MODULE, { count: 1, other: 1, extra: 1 })).rejects.toMatchObject({ subject: 'extra' })
  await expect(db.run(MODULE, { count: 1, other: 1, ['x'.repeat(257)]: 1 })).rejects.not.toHaveProperty('subject')
  // The error must not blame a parameter here. `p` accepts both arguments, and fails only when it calls `half`.
  await expect(db.run(MODULE, { count: 1, other: 'x' })).rejects.not.toHaveProperty('subject')
})

test('a recorded failure keeps its subject', async () => {
  const failure = await Promise.resolve(`return ${'('.repeat(500)}1${')'.repeat(500)}`)
    .then(compile)
    .then(() => expect.unreachable(), failureOf)
  expect(decodeResult(encodeResult(failure, 4_096).kept)).toMatchObject({ subject: 'nestingMax' })
})
