import { expect, it, test } from 'vitest'
import type { PatchEntry } from '../../../proto/gen/decree/v1/record.ts'
import type { RestoreRequest } from '../../../proto/gen/decree/v1/store.ts'
import { DecreeError, type Outcome } from '../../errors.ts'
import { encodeValue } from '../../value.ts'
import { restoreBackup, retryRestoreRequest } from './restore.ts'

/** Restoring this many entries takes more than one request. */
const MANY = 1_500
const NO_TOKEN = 'a:1: this cluster can only be used with an access token.'
const HINT = /^.* If no token was required before, the backup has probably been restored, .* to make sure\.$/

const rejection = (message: string, outcome: Outcome) => new DecreeError('not_allowed', message, { outcome })

/**
 * Restores `count` entries to a fake cluster, 1,000 per request. A request fails with `error` if the index of its first
 * entry is at least `failFrom`.
 *
 * By default, the backup's first entry holds access tokens. To simulate a backup without tokens, pass an ordinary key
 * as `first`.
 */
function restore(count: number, failFrom: number, error: DecreeError, first = '\0access'): Promise<void> {
  const entries = Array.from({ length: count }, (_, index): PatchEntry => {
    const key = index === 0 ? first : `key ${String(index).padStart(5, '0')}`
    return { key, value: encodeValue(index, key), version: 0, revision: 1, expiresMs: 0, created: 0, owner: '' }
  })
  const backup = {
    head: { cluster: 'c', revision: 1, timeMs: 1 },
    trailer: { entries: count, sha256: 'one' },
    read: async function* () {
      yield entries
    },
  }
  const send = async ({ from }: RestoreRequest) => {
    if (from >= failFrom) throw error
    return Math.min(count, from + 1_000)
  }
  return restoreBackup(backup, send, () => {})
}

test.each([
  ['the last chunk', MANY, 1_000, 'none'],
  ['a retry of the only chunk', 2, 0, 'unknown'],
] as const)(
  'hints that the restore may have completed if a token is demanded for %s',
  async (_, count, failFrom, outcome) => {
    const error = rejection(NO_TOKEN, outcome)
    const result = { code: 'not_allowed', message: expect.stringMatching(HINT), outcome: 'unknown', cause: error }
    await expect(restore(count, failFrom, error)).rejects.toMatchObject(result)
  },
)

it('reports an unknown outcome if a request times out without a response', async () => {
  const error = new DecreeError('unreachable', 'no response', { outcome: 'unknown' })
  const asked = retryRestoreRequest(async () => ({ error, isTemporary: true }), 1)
  await expect(asked).rejects.toMatchObject({ code: 'timeout', outcome: 'unknown' })
})

it('adds no hint to other rejections', async () => {
  const error = rejection(NO_TOKEN, 'unknown')
  // The hint applies only if the restore may have activated the backup's access tokens. Here, the first restore fails
  // too early to activate them, and the others use backups without tokens.
  await expect(restore(MANY, 0, error)).rejects.toBe(error)
  await expect(restore(MANY, 1_000, error, 'a')).rejects.toBe(error)
  await expect(restore(MANY, 1_000, error, '\0x hidden')).rejects.toBe(error)
  // This restore cannot have completed, because its only request was rejected and had no effect.
  const first = rejection(NO_TOKEN, 'none')
  await expect(restore(2, 0, first)).rejects.toBe(first)
  const invalid = new DecreeError('invalid_argument', 'the access tokens are damaged')
  await expect(restore(MANY, 1_000, invalid)).rejects.toBe(invalid)
})
