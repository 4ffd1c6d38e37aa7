import { once } from 'node:events'
import { type AddressInfo, createServer, type Server, type Socket } from 'node:net'
import { createServer as createTlsServer, type TlsOptions, Server as TlsServer } from 'node:tls'
import { status } from '@grpc/grpc-js'
import type {
  AuthenticateRequest,
  AuthenticateResponse,
  KeyValue,
  LeaseLeasesResponse,
  LeaseTimeToLiveRequest,
  LeaseTimeToLiveResponse,
  RangeRequest,
  RangeResponse,
} from '../../proto/gen/etcd.ts'
import { type EtcdCall, headerAt } from '../frontends/etcd/call.ts'
import { acceptCalls, detectProtocol } from '../frontends/etcd/connection.ts'
import { authenticationFailed, EtcdError } from '../frontends/etcd/errors.ts'
import { serveGrpc } from '../frontends/etcd/grpc.ts'
import { Leadership } from '../frontends/etcd/leadership.ts'
import { type Method, methodsOf } from '../frontends/etcd/methods.ts'
import { buildRangeResponse } from '../frontends/etcd/order.ts'

/** An in-process fake etcd server. It implements just enough of the API for a client to read the whole store. */
export class FakeEtcd {
  readonly address: string
  revision = 0n
  /**
   * The entries, by key. Keys are decoded as Latin-1 (one character per byte). No history is kept: a read at an older
   * revision simply omits the entries that were modified after that revision.
   */
  readonly entries = new Map<string, KeyValue>()
  /** The remaining TTL of each lease in seconds, by lease id. */
  readonly leases = new Map<bigint, bigint>()
  /** The password shared by all users, or undefined if there are no users. */
  password: string | undefined
  /** The authentication token that the fake issues at login. If `password` is set, no other token is accepted. */
  token = 'first'
  /** Called before a range is read. */
  onRange: (request: RangeRequest) => void = () => {}
  readonly #server: Server

  static async start(tls?: TlsOptions): Promise<FakeEtcd> {
    const server = (tls === undefined ? createServer() : createTlsServer({ ...tls, ALPNProtocols: ['h2'] })).listen(
      0,
      '127.0.0.1',
    )
    await once(server, 'listening')
    return new FakeEtcd(server)
  }

  private constructor(server: Server) {
    this.#server = server
    this.address = `127.0.0.1:${(server.address() as AddressInfo).port}`
    const methods = new Map(methodsOf({ url: '' }, true))
    const serve = <Request, Response>(path: string, respond: (request: Request) => Response) => {
      const checked = async ({ token }: EtcdCall, request: unknown) => {
        const needsToken = this.password !== undefined && !path.includes('Auth')
        if (needsToken && token !== this.token) throw new EtcdError(status.UNAUTHENTICATED, 'invalid auth token')
        return respond(request as Request)
      }
      methods.set(`/etcdserverpb.${path}`, { ...(methods.get(`/etcdserverpb.${path}`) as Method), respond: checked })
    }
    serve('KV/Range', (request: RangeRequest) => this.#range(request))
    serve('Lease/LeaseLeases', (): LeaseLeasesResponse => {
      return { header: headerAt(0), leases: [...this.leases.keys()].map((ID) => ({ ID })) }
    })
    serve('Lease/LeaseTimeToLive', ({ ID }: LeaseTimeToLiveRequest): LeaseTimeToLiveResponse => {
      const TTL = this.leases.get(ID)
      return { header: headerAt(0), ID, TTL: TTL ?? -1n, grantedTTL: TTL === undefined ? 0n : 60n, keys: [] }
    })
    serve('Auth/Authenticate', ({ password }: AuthenticateRequest): AuthenticateResponse => {
      if (password !== this.password) throw authenticationFailed()
      return { header: headerAt(0), token: this.token }
    })
    const port = {
      methods,
      sessions: NONE,
      leadership: new Leadership(),
      onLimit: () => {},
      streams: new Set<() => void>(),
    }
    server.on(server instanceof TlsServer ? 'secureConnection' : 'connection', (socket: Socket) => {
      socket.on('error', () => socket.destroy())
      detectProtocol(socket, () => acceptCalls(socket, (call, gone) => serveGrpc(call, port, gone), port.onLimit))
    })
  }

  put(key: string | Buffer, value: string | Buffer, lease = 0n): void {
    this.revision += 1n
    const name = Buffer.from(key).toString('latin1')
    const { createRevision = this.revision, version = 0n } = this.entries.get(name) ?? {}
    const about = { createRevision, modRevision: this.revision, version: version + 1n, lease }
    this.entries.set(name, { key: Buffer.from(key), value: Buffer.from(value), ...about })
  }

  stop(): void {
    this.#server.close()
  }

  #range(request: RangeRequest): RangeResponse {
    this.onRange(request)
    const { key: from, rangeEnd, revision } = request
    const isIn = ({ key }: KeyValue) => (rangeEnd.length === 0 ? key.equals(from) : Buffer.compare(key, from) >= 0)
    const found = [...this.entries.values()]
      .filter((entry) => isIn(entry) && (revision === 0n || entry.modRevision <= revision))
      .sort((one, other) => Buffer.compare(one.key, other.key))
    return { header: headerAt(Number(this.revision)), ...buildRangeResponse(request, found, BigInt(found.length)) }
  }
}

/** A placeholder for the cluster sessions, which the fake's request handlers never use. */
const NONE = undefined as never
