import { ACCESS_KEY, type Token, Tokens } from '../../node/access/index.ts'
import type { Patch } from '../../node/store/index.ts'
import { Failure } from './failure.ts'

/**
 * The key prefix for the access control workload. Each value is the hash of the writer's access token, so the checker
 * can identify the writer.
 */
export const TENANT_PREFIX = 'tenant/'

/**
 * Checks that every write in a chosen decree was authorized at the time. A read-only token must not cause any write,
 * not even to a session record.
 */
export class AccessTruth {
  #tokens: readonly Token[] = []
  #version = -1

  /** Checks the next chosen decree, and applies its changes to the access tokens. */
  add(slot: number, { entries, sessions }: Patch): void {
    const access = entries.get(ACCESS_KEY)
    const next = access === undefined ? this.#tokens : Tokens.decode(access.value).all
    // A decree has only the last of several changes, and the earlier ones may have preceded a write.
    const earlier =
      access !== undefined && access.version > this.#version + 1 ? [...this.#tokens, ...next] : this.#tokens
    for (const [key, { revision, value }] of entries) {
      if (!key.startsWith(TENANT_PREFIX)) continue
      const tokens = access !== undefined && revision > access.revision ? next : earlier
      const token = tokens.find(({ hash, isSuspended }) => hash === value && !isSuspended)
      if (token?.write.some((prefix) => key.startsWith(prefix)) === true) continue
      const why = token === undefined ? 'with a token that was not valid' : `with the token ${token.name}`
      throw new Failure('access', `slot ${slot} writes ${key} ${why}`)
    }
    for (const [id, { dropped }] of sessions) {
      const named = [...this.#tokens, ...next].filter(({ hash }) => id.endsWith(`.${hash.slice(0, 10)}`))
      if (dropped || named.length === 0 || named.some(mayRecord)) continue
      throw new Failure('access', `slot ${slot} records ${id}, whose token may not write`)
    }
    this.#tokens = next
    this.#version = access?.version ?? this.#version
  }
}

function mayRecord({ isAdmin, write, call = [] }: Token): boolean {
  return isAdmin || write.length > 0 || call.length > 0
}
