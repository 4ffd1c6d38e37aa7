import {
  AuthDefinition,
  ClusterDefinition,
  KVDefinition,
  LeaseDefinition,
  MaintenanceDefinition,
  WatchDefinition,
} from '../../../proto/gen/etcd.ts'
import { ElectionDefinition } from '../../../proto/gen/etcd-election.ts'
import { LockDefinition } from '../../../proto/gen/etcd-lock.ts'
import type { SessionPool } from '../shared/session-pool.ts'
import type { Codec, EtcdCall, Send } from './call.ts'
import { authentication, cluster, type EtcdEndpoint, maintenance } from './cluster.ts'
import { clusterHasNoLeader, type EtcdError, unsupportedFeature } from './errors.ts'
import { HealthDefinition, health } from './health.ts'
import { keyValues } from './kv.ts'
import type { Leadership } from './leadership.ts'
import { leases } from './leases.ts'
import { election, locks } from './queues.ts'
import { watches } from './watches.ts'

/**
 * An etcd API method, served over both gRPC and JSON. A unary method sets `respond`, and a streaming method sets
 * `serveStream`.
 */
export interface Method {
  readonly requestType: Codec<unknown>
  readonly responseType: Codec<unknown>
  readonly respond?: (call: EtcdCall, request: unknown) => Promise<unknown>
  readonly serveStream?: (call: EtcdCall, requests: AsyncIterable<unknown>, send: Send<unknown>) => Promise<void>
  /** Whether the method can block indefinitely while waiting for another client, as acquiring a lock does. */
  readonly waits: boolean
}

/** The state shared by all calls on the etcd port. */
export interface Port {
  readonly methods: ReadonlyMap<string, Method>
  readonly sessions: SessionPool
  readonly leadership: Leadership
  readonly onLimit: EtcdCall['onLimit']
  /** For each open stream, a function that fails the stream. */
  readonly streams: Set<(error: EtcdError) => void>
}

/** A method descriptor from a generated gRPC service definition. */
interface Definition extends Pick<Method, 'requestType' | 'responseType'> {
  readonly name: string
  readonly responseStream: boolean
}

const BLOCKING_METHODS: ReadonlySet<unknown> = new Set([locks.lock, election.campaign])

/** Returns all supported methods, keyed by gRPC path. */
export function methodsOf(place: EtcdEndpoint, hasHistory: boolean): ReadonlyMap<string, Method> {
  const services = [
    [KVDefinition, keyValues],
    [WatchDefinition, watches(hasHistory)],
    [LeaseDefinition, leases],
    [ClusterDefinition, cluster(place)],
    [MaintenanceDefinition, maintenance],
    [AuthDefinition, authentication],
    [HealthDefinition, health],
    [LockDefinition, locks],
    [ElectionDefinition, election],
  ] as const
  const methods = services.flatMap(([{ fullName, methods }, serving]) =>
    Object.entries(serving).map(([key, serve]) => {
      const { name, responseStream, ...types } = (methods as Readonly<Record<string, unknown>>)[key] as Definition
      const act = responseStream ? { serveStream: serve } : { respond: serve }
      return [`/${fullName}/${name}`, { ...types, ...act, waits: BLOCKING_METHODS.has(serve) }]
    }),
  )
  return new Map(methods as [path: string, method: Method][])
}

/**
 * Serves a streaming RPC.
 *
 * The returned promise rejects when the node stops, or if `needsLeader` is set and the node can no longer find a leader.
 * The rejection does not stop the handler, so the caller must also close the RPC.
 */
export function serveStream(
  method: Method,
  call: EtcdCall,
  requests: AsyncIterable<unknown>,
  send: Send<unknown>,
  { leadership, streams }: Port,
  needsLeader: boolean,
): Promise<void> {
  let forget: (() => void) | undefined
  return new Promise<void>((resolve, reject) => {
    const unsubscribe = needsLeader ? leadership.onLost(() => reject(clusterHasNoLeader())) : undefined
    streams.add(reject)
    forget = () => {
      unsubscribe?.()
      streams.delete(reject)
    }
    method.serveStream?.(call, requests, send).then(resolve, reject)
  }).finally(() => forget?.())
}

/** Error text for unsupported methods: a pattern for the path, the feature's name, and what to use instead. */
const UNSUPPORTED_METHODS: readonly (readonly [path: RegExp, what: string, instead: string])[] = [
  [/auth/i, 'users and roles', 'Use access tokens: `decree-client token`.'],
  [/member/i, 'membership changes', 'Use `decree-client member`.'],
  [/snapshot|hash/i, 'file snapshots', 'Use `decree-client backup`, and `decree-client status --hash`.'],
  [/leader/i, 'moving the leader', 'Use `decree-client handoff`.'],
]

export function unknownMethod(path: string): EtcdError {
  const [, what, instead] = UNSUPPORTED_METHODS.find(([pattern]) => pattern.test(path)) ?? [
    '',
    path,
    'See docs/etcd.md.',
  ]
  return unsupportedFeature(what, instead)
}
