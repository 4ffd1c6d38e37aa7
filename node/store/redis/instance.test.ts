import { expect, test } from 'vitest'
import { throwIfUnsafe } from './instance.ts'

const settings = new Map([
  ['appendonly', 'yes'],
  ['appendfsync', 'always'],
  ['no-appendfsync-on-rewrite', 'no'],
])

function rejection(...info: readonly (readonly [string, string])[]): string {
  try {
    throwIfUnsafe({ place: 'Redis at h:1', info: new Map([['role', 'master'], ...info]), settings })
    return ''
  } catch (error) {
    return String(error)
  }
}

test('accepts standalone Redis and Valkey, but rejects them in cluster mode', () => {
  for (const mode of ['redis_mode', 'server_mode']) {
    expect(rejection([mode, 'standalone'], ['cluster_enabled', '0'])).toBe('')
    expect(rejection([mode, 'cluster'], ['cluster_enabled', '1'])).toMatch(/is part of a Redis cluster/)
  }
})
