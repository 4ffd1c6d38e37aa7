import { type Opened, opened, type Value } from '../../lang/value.ts'
import type { Caller } from './caller.ts'
import { etcdGuardOf, leaseGuardOf } from './etcd.ts'
import { guardOf, type Token, type TokenGuard } from './token.ts'

/** The key under which all access tokens are stored. Programs cannot access it, because it begins with U+0000. */
export const ACCESS_KEY = '\0access'

/** An access token together with the guard that enforces its rights. */
export interface KnownToken extends Token {
  readonly guard: TokenGuard | undefined
}

/** The access tokens of a cluster. They include at least one admin token. */
export class Tokens {
  readonly all: readonly KnownToken[]
  /** The ids of the latest changes, oldest first. */
  readonly requestIds: readonly number[]
  readonly #byHash: ReadonlyMap<string, KnownToken>
  /** Like `#byHash`, but for callers on the etcd port, who are also subject to etcd's access rules for leases. */
  readonly #forEtcd: ReadonlyMap<string, KnownToken>
  readonly #forLeases: ReadonlyMap<string, KnownToken>

  constructor(tokens: readonly Token[], requestIds: readonly number[] = []) {
    this.requestIds = requestIds
    this.all = tokens.map((token) => ({ ...token, guard: guardOf(token) }))
    this.#byHash = new Map(this.all.map((token) => [token.hash, token]))
    const adapted = (adapt: (guard: TokenGuard) => TokenGuard) =>
      new Map(this.all.map((token) => [token.hash, { ...token, guard: token.guard && adapt(token.guard) }]))
    this.#forEtcd = adapted(etcdGuardOf)
    this.#forLeases = adapted(leaseGuardOf)
  }

  /**
   * Returns the caller's token, or undefined if there is no such token. Does not check for expiry. For a caller on the
   * etcd port, the token's guard also enforces etcd's access rules.
   */
  of({ hash, isEtcd, managesLeases }: Omit<Caller, 'secret'>): KnownToken | undefined {
    return (managesLeases ? this.#forLeases : isEtcd ? this.#forEtcd : this.#byHash).get(hash)
  }

  /** Decodes the value stored under `ACCESS_KEY`. Throws an Error if it is malformed. */
  static decode(value: Value): Tokens {
    const list = opened(value)
    if (!Array.isArray(list)) throw new Error('the access token entry does not contain a list')
    const tokens = list.map(opened)
    const ids = tokens[0] instanceof Map ? opened(tokens[0].get('requests') ?? null) : null
    return new Tokens(tokens.map(decodeToken), Array.isArray(ids) ? ids.map(Number) : [])
  }

  /** Returns the value to store under `ACCESS_KEY`. */
  encode(): Value {
    return this.all.map(
      ({ name, hash, read, write, call = [], isAdmin, expiresMs, createdMs, isSuspended }, index) =>
        // Fields are in name order, because maps are stored sorted.
        new Map<string, Value>([
          ['admin', isAdmin],
          ...(call.length > 0 ? [['call', call] as const] : []),
          ['created', BigInt(createdMs)],
          ['expires', isSuspended ? SUSPENDED_EXPIRY : timeOrNull(expiresMs)],
          ['hash', hash],
          ['name', name],
          ['read', read],
          // The stored value is a list of tokens, so the ids are a field of the first one.
          ...(index === 0 && this.requestIds.length > 0 ? [['requests', this.requestIds.map(BigInt)] as const] : []),
          ...(isSuspended ? [['suspended', timeOrNull(expiresMs) ?? 0n] as const] : []),
          ['write', write],
        ]),
    )
  }
}

/** A suspended token is stored as expired. Its field `suspended` contains the real expiry time, or 0. */
const SUSPENDED_EXPIRY = 1n

function timeOrNull(ms: number | null): bigint | null {
  return ms === null ? null : BigInt(ms)
}

function decodeToken(value: Opened): Token {
  const field = (name: string): Opened => (value instanceof Map ? opened(value.get(name) ?? null) : null)
  const name = field('name')
  const hash = field('hash')
  const suspended = field('suspended')
  const expires = suspended === null ? field('expires') : suspended || null
  if (typeof name !== 'string' || typeof hash !== 'string') throw new Error('an access token has no name or no hash')
  return {
    name,
    hash,
    read: strings(field('read')),
    write: strings(field('write')),
    call: strings(field('call')),
    isAdmin: field('admin') === true,
    expiresMs: expires === null ? null : Number(expires),
    createdMs: Number(field('created')),
    ...(suspended !== null && { isSuspended: true }),
  }
}

function strings(value: Opened): readonly string[] {
  return Array.isArray(value) ? value.filter((each) => typeof each === 'string') : []
}
