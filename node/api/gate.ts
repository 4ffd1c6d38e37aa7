import { Metadata, ServerInterceptingCall, type ServerInterceptor, status } from '@grpc/grpc-js'
import { SUBJECT_TRAILER, TOKEN_SUBJECT } from '../../proto/wire/error-codes.ts'
import { ARCHIVES_PREFIX } from '../../proto/wire/modules.ts'
import {
  ANONYMOUS,
  type Caller,
  callerOf,
  type Gatekeeper,
  type Holder,
  INVALID_TOKEN_MESSAGE,
} from '../access/index.ts'
import { type AdminCall, DISCONNECTED, describeAdminCall } from './admin-log.ts'
import type { Rejection } from './response-stream.ts'

/** The services that accept any valid token. All other services require an admin token. */
const FOR_ALL_TOKENS: ReadonlySet<string> = new Set([
  'client.KV',
  'decree.v1.Near',
  'decree.v1.Store',
  'grpc.health.v1.Health',
  'grpc.reflection.v1.ServerReflection',
  'grpc.reflection.v1alpha.ServerReflection',
])

/** The node-to-node services, which need no access token. A forwarded request carries the original client's token. */
const FOR_NODES: ReadonlySet<string> = new Set(['decree.v1.Forward', 'decree.v1.Peer'])

const ADMIN_PATH = '/decree.v1.Admin/'

/**
 * How long the gate waits before it rejects a call with an unknown token. The token may simply be too new to have
 * reached this node, so the gate looks it up again every `POLL_MS`.
 */
const TOKEN_WAIT_MS_MAX = 1_000
const POLL_MS = 20
/** The interval in ms at which the gate rechecks the tokens of open calls. */
const CHECK_INTERVAL_MS = 400

interface AdminLog {
  info(fields: object, message: string): void
  warn(fields: object, message: string): void
}

type Listener = Parameters<ServerInterceptingCall['start']>[0]

/** An open call. The gate tracks open calls so that it can reject them later, for example when a token is revoked. */
interface TrackedCall {
  readonly caller: Caller
  /** Whether the call streams its responses. */
  readonly isStream: boolean
  readonly hasEnded: boolean
  /** The caller's identity and rights at the time the call was admitted. Null until the call reaches its handler. */
  readonly enteredAs: Holder | null
  reject(rejection: Rejection): void
}

/** A streaming call that bypasses grpc-js. */
interface DirectCall extends Pick<TrackedCall, 'hasEnded' | 'reject'> {
  readonly path: string
  readonly metadata: Metadata
  on(event: 'error' | 'cancelled', listener: () => void): unknown
}

/**
 * Checks access tokens in one place for all services, so that new methods are protected automatically. Pass the gate to
 * the server, and call `open` once there is a node. Until then, the gate rejects all clients.
 */
export class Gate {
  readonly #log: AdminLog
  readonly #calls = new Set<TrackedCall>()
  #gatekeeper: Gatekeeper | null = null
  #onRejected: (caller: Caller) => void = () => {}
  #timer: NodeJS.Timeout | undefined
  /** If true, the gate logs a warning when it finds that the cluster has no access tokens. */
  #needsTokens = false

  constructor(log: AdminLog) {
    this.#log = log
  }

  /** Starts checking calls against `gatekeeper`. `onRejected` receives the callers whose token is missing or invalid. */
  open(gatekeeper: Gatekeeper, onRejected = this.#onRejected): void {
    this.#onRejected = onRejected
    this.#gatekeeper = gatekeeper
    this.#timer = setInterval(() => this.#recheckOpenCalls(gatekeeper), CHECK_INTERVAL_MS).unref()
  }

  /** Whether the node is running and knows of a leader. */
  get hasLeader(): boolean {
    return (this.#gatekeeper?.leader ?? null) !== null
  }

  /**
   * Makes the gate log a warning if the cluster has no access tokens. Intended for servers that do not require client
   * certificates, where tokens are the only form of authentication.
   */
  warnIfNoTokens(): void {
    this.#needsTokens = true
  }

  /** Stops the periodic token check. Call this after the server has stopped serving. */
  close(): void {
    clearInterval(this.#timer)
  }

  readonly interceptor: ServerInterceptor = ({ path, responseStream }, call) => {
    const mayEnter = this.#ruleFor(path)
    return mayEnter === null
      ? new ServerInterceptingCall(call)
      : new GuardedCall(this, call, path, responseStream, mayEnter)
  }

  /**
   * Checks a call's access token, and invokes the `enter` callback if the call is allowed. Use this for calls that
   * bypass the grpc-js interceptor, namely those that arrive on a direct connection or from another thread.
   */
  enter(call: DirectCall, enter: () => void): void {
    const mayEnter = this.#ruleFor(call.path)
    if (mayEnter === null) return enter()
    const guarded = {
      caller: callerOf(call.metadata),
      isStream: true,
      get hasEnded() {
        return call.hasEnded
      },
      enteredAs: null as Holder | null,
      reject: (rejection: Rejection) => call.reject(rejection),
    }
    for (const event of ['error', 'cancelled'] as const) call.on(event, () => this.ended(guarded))
    this.admit(guarded, (holder) => {
      if (!mayEnter(holder)) return call.reject(NOT_ADMIN)
      guarded.enteredAs = holder
      enter()
    })
  }

  /**
   * Returns a predicate that decides whether a token holder may call the method at `path`, or null if the method needs
   * no token.
   */
  #ruleFor(path: string): ((holder: Holder) => boolean) | null {
    const service = path.slice(1, path.lastIndexOf('/'))
    if (FOR_NODES.has(service)) return null
    // The leader returns only the declarations to such a token.
    if (path === `${ADMIN_PATH}GetModule`)
      return ({ isAdmin, guard }) => isAdmin || guard?.mayScan(ARCHIVES_PREFIX) === true
    const needsAdmin = !FOR_ALL_TOKENS.has(service)
    return (holder) => !needsAdmin || holder.isAdmin
  }

  /**
   * Starts tracking a call, and invokes `enter` if the call's access token is valid. When the call finishes, pass it to
   * `ended`.
   */
  admit(call: TrackedCall, enter: (holder: Holder) => void): void {
    this.#calls.add(call)
    this.#admit(call, performance.now() + TOKEN_WAIT_MS_MAX, enter)
  }

  ended(call: TrackedCall): void {
    this.#calls.delete(call)
  }

  #admit(call: TrackedCall, untilMs: number, enter: (holder: Holder) => void): void {
    if (call.hasEnded) return
    const { caller } = call
    const gatekeeper = this.#gatekeeper
    if (gatekeeper === null) return call.reject(NO_NODE)
    const holder = gatekeeper.authenticate(caller)
    if (holder !== null) return enter(holder)
    if (caller.hash === '') return this.#rejectCaller(call, gatekeeper)
    if (performance.now() >= untilMs)
      return gatekeeper.leader === null ? call.reject(UNVERIFIABLE_TOKEN) : this.#rejectCaller(call, gatekeeper)
    setTimeout(() => this.#admit(call, untilMs, enter), POLL_MS)
  }

  #rejectCaller(call: TrackedCall, gatekeeper: Gatekeeper): void {
    const { caller } = call
    // The etcd port and the console ask for the status without a token, to find out whether they need one.
    if (gatekeeper.isDamaged !== true && (caller.hash !== '' || call.isStream)) this.#onRejected(caller)
    call.reject(caller.hash === '' ? NO_TOKEN : unknownToken(gatekeeper))
  }

  logAdminCall(call: AdminCall, failure: string): void {
    const fields = describeAdminCall(call, failure)
    if (fields !== null) this.#log.info(fields, 'administrative request')
  }

  /**
   * Closes open calls whose tokens are no longer valid.
   *
   * Also closes a stream if the caller's rights have changed, so that the client reopens it with the new rights. This
   * can happen when a token is replaced or the cluster enables tokens.
   */
  #recheckOpenCalls(gatekeeper: Gatekeeper): void {
    // If tokens are not required, all calls may continue.
    if (gatekeeper.authenticate(ANONYMOUS) !== null) {
      if (this.#needsTokens && gatekeeper.leader !== null && gatekeeper.isCopying !== true) {
        this.#needsTokens = false
        this.#log.warn(
          {},
          'with --tls-clients token but no tokens, anyone who can reach this node can read and change all data',
        )
      }
      return
    }
    const holders = new Map<string, Holder | null>()
    for (const call of [...this.#calls]) {
      const { caller, enteredAs } = call
      // Skip calls that have not been admitted yet.
      if (enteredAs === null) continue
      const known = holders.get(caller.hash)
      const holder = known === undefined ? gatekeeper.authenticate(caller) : known
      holders.set(caller.hash, holder)
      if (holder === null) this.#rejectCaller(call, gatekeeper)
      else if (call.isStream && holder.guard?.rights !== enteredAs.guard?.rights) call.reject(RIGHTS_CHANGED)
    }
  }
}

/** A gRPC call that is held back from its handler until its access token and permissions have been checked. */
class GuardedCall extends ServerInterceptingCall implements TrackedCall {
  readonly #gate: Gate
  readonly #mayEnter: (holder: Holder) => boolean
  #listener: Listener | null = null
  readonly #path: string
  /** Set from the admission of an administrative call until it has been logged. */
  #admin: AdminCall | null = null
  caller = ANONYMOUS
  enteredAs: Holder | null = null
  hasEnded = false
  readonly isStream: boolean

  constructor(
    gate: Gate,
    call: ConstructorParameters<typeof ServerInterceptingCall>[0],
    path: string,
    isStream: boolean,
    mayEnter: (holder: Holder) => boolean,
  ) {
    super(call, {
      start: (next) =>
        next({
          onReceiveMetadata: (metadata, go) => this.#arrived(metadata, go),
          onReceiveMessage: (message, go) => {
            if (this.#admin !== null) this.#admin.request = message
            if (!this.hasEnded) go(message)
          },
          onReceiveHalfClose: (go) => go(),
          onCancel: () => this.#end(DISCONNECTED),
        }),
      sendMessage: (message, next) => {
        if (this.#admin !== null && !isStream) this.#admin.response = message
        // A handler may keep sending until it notices that the gate has rejected its call. Drop those messages.
        if (!this.hasEnded) next(message)
      },
      sendStatus: (ending, next) => {
        if (this.hasEnded) return
        this.#end(ending.code === status.OK ? '' : ending.details)
        next(ending)
      },
    })
    this.#gate = gate
    this.#path = path
    this.#mayEnter = mayEnter
    this.isStream = isStream
  }

  override start(listener: Listener): void {
    this.#listener = listener
    super.start(listener)
  }

  reject({ code, details, metadata }: Rejection): void {
    if (this.hasEnded) return
    this.sendStatus({ code, details, metadata: metadata ?? null })
    // Cancel the handler now. Otherwise, gRPC keeps it running until the client has read all pending messages.
    this.#listener?.onCancel()
  }

  #arrived(metadata: Metadata, go: (metadata: Metadata) => void): void {
    this.caller = callerOf(metadata)
    this.#gate.admit(this, (holder) => {
      if (this.#path.startsWith(ADMIN_PATH))
        this.#admin = { method: this.#path.slice(ADMIN_PATH.length), token: holder.name, from: this.getPeer() }
      if (!this.#mayEnter(holder)) return this.reject(NOT_ADMIN)
      this.enteredAs = holder
      go(metadata)
    })
  }

  #end(failure: string): void {
    if (this.#admin !== null) this.#gate.logAdminCall(this.#admin, failure)
    this.#admin = null
    this.hasEnded = true
    this.#gate.ended(this)
  }
}

/** A damaged node may be unable to read the tokens. UNAVAILABLE makes the client try another node. */
function unknownToken({ isDamaged }: Gatekeeper): Rejection {
  return isDamaged === true
    ? { ...UNVERIFIABLE_TOKEN, details: 'this node has damaged data, and does not know the access token.' }
    : INVALID_TOKEN
}

const NO_NODE: Rejection = {
  code: status.UNAVAILABLE,
  details: 'this node cannot open its data, and is waiting to be rebuilt.',
}
const NO_TOKEN: Rejection = {
  code: status.UNAUTHENTICATED,
  details: 'this cluster can only be used with an access token.',
}
const INVALID_TOKEN: Rejection = {
  code: status.UNAUTHENTICATED,
  details: `${INVALID_TOKEN_MESSAGE}.`,
}
/** The error that closes a stream after the caller's rights change. UNAVAILABLE makes the client retry the call. */
const RIGHTS_CHANGED: Rejection = {
  code: status.UNAVAILABLE,
  details: 'the rights of the access token have changed.',
}
/**
 * The error for an unknown token when this node cannot reach a leader. UNAVAILABLE makes the client try another node.
 */
const UNVERIFIABLE_TOKEN: Rejection = {
  code: status.UNAVAILABLE,
  details: 'this node cannot reach a leader, and does not know the access token.',
  metadata: Metadata.fromHttp2Headers({ [SUBJECT_TRAILER]: TOKEN_SUBJECT }),
}
const NOT_ADMIN: Rejection = {
  code: status.PERMISSION_DENIED,
  details: 'the access token does not allow administration.',
}
