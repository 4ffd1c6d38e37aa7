import { hashOfSecret } from '../../proto/util/secret.ts'
import type { TokenGuard } from './token.ts'

/** Who sent a request over the network, by the access token that came with it. */
export interface Caller {
  /** Empty: there was no token. */
  readonly secret: string
  /** See `hashOfSecret`; in base64url. Empty: there was no token. */
  readonly hash: string
  /** Set if the request comes from the etcd port of a node. See `etcd-guard.ts`. */
  readonly isEtcd?: true
}

/** A request over the network without a token. */
export const ANONYMOUS: Caller = { secret: '', hash: '' }

/** Enough for the clients of one node. */
const KNOWN_MAX = 1_000

/** By their secrets, so that not every request needs to have its token hashed. */
const KNOWN = new Map<string, Caller>()

export function callerWith(secret: string, isEtcd = false): Caller {
  if (isEtcd) return { ...callerWith(secret), isEtcd }
  if (secret === '') return ANONYMOUS
  let caller = KNOWN.get(secret)
  if (caller === undefined) {
    if (KNOWN.size >= KNOWN_MAX) KNOWN.clear()
    caller = { secret, hash: hashOfSecret(secret).toString('base64url') }
    KNOWN.set(secret, caller)
  }
  return caller
}

const BEARER = /^Bearer +(\S+) *$/i

interface CallMetadata {
  get(name: string): readonly (string | Buffer)[]
  /** This is not a header, so a call over the network cannot set it. */
  readonly isEtcd?: boolean
}

/** The caller of a gRPC call, by its header `authorization: Bearer SECRET`. */
export function callerOf(metadata: CallMetadata): Caller {
  const [header = ''] = metadata.get('authorization')
  return callerWith(BEARER.exec(String(header))?.[1] ?? '', metadata.isEtcd)
}

/** What the node knows of the sender of a valid token. */
export interface Holder {
  /** The name of the token. Empty: the cluster has no tokens. */
  readonly name: string
  readonly isAdmin: boolean
  /** What limits access to data; undefined: nothing does. */
  readonly guard: TokenGuard | undefined
}

/** Anybody, in a cluster without tokens. */
export const ANYBODY: Holder = { name: '', isAdmin: true, guard: undefined }

/** Knows the valid tokens. */
export interface Gatekeeper {
  /** Null: the caller's token is not valid, or this node has not learned of it yet. */
  holderOf(caller: Caller): Holder | null
  /** Null: this node hears no leader, so it may lack the latest tokens. */
  readonly leader: object | null
}
