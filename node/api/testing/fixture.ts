import { type ClientDuplexStream, credentials, Server } from '@grpc/grpc-js'
import {
  type ClientFrame,
  type CompleteRestore,
  type ServerFrame,
  StoreClient,
  type Request as WireRequest,
  type Response as WireResponse,
} from '../../../proto/gen/decree/v1/store.ts'
import { listen } from '../../../proto/testing/addresses.ts'
import type { Request, Respond, Response } from '../../exec/requests.ts'
import { SERVER_OPTIONS } from '../../shared/limits.ts'
import { type ApiHandler, type LoadStatus, type Membership, type NodeStatus, serveClients } from '../index.ts'

export const STATUS: NodeStatus = {
  version: '0.1.0',
  id: '000000000000000a',
  address: '127.0.0.1:50051',
  role: 'leader',
  leader: '000000000000000a',
  ballot: 3,
  applied: 7,
  complete: 6,
  revision: 9,
  programs: { textHits: 5, shapeHits: 4, misses: 3, shapes: 2, bytes: 1_024 },
  timeAheadMs: 0,
  clockAheadMs: 0,
  held: {
    entries: 4,
    tombstones: 3,
    sessions: 2,
    expiredSessions: 1,
    usedBytes: 5_000,
    fileBytes: 6_000,
    reclaimableBytes: 500,
    expiryLagMs: 40,
    memoryBytes: 7_000,
    watches: 6,
    isFull: true,
    warning: 'it is full',
    delay: { address: '127.0.0.1:50052', why: 'away', slots: 9, sinceMs: 8, leftMs: 7 },
  },
  faults: [
    { key: 'a', other: '127.0.0.1:50052' },
    { session: 's1', other: null },
  ],
  comparisonMs: 0,
  comparedMs: 1_700_000_000_000,
  members: [{ id: '000000000000000a', address: '127.0.0.1:50051' }],
  cluster: 'c',
  state: null,
  membersVersion: 1,
  areMembersSettled: true,
  change: null,
  peers: [{ address: '127.0.0.1:50052', silentMs: 1_234, roundTripMs: 0.5 }],
  process: {
    syncs: { count: 3, medianMs: 1.5, longestMs: 20 },
    clients: 4,
    clientsMax: 928,
    filesMax: 1_024,
    filesReserved: 96,
    freeMemoryBytes: 2 ** 30,
    memoryMaxBytes: 2 ** 32,
    tls: { optional: true, expiresMs: 1_900_000_000_000 },
    deletedFiles: { timeMs: 1_800_000_000_000, saved: false, why: 'no room' },
    settings: {
      nodeIps: ['127.0.0.1:50051'],
      join: false,
      memory: false,
      heartbeatMs: 50,
      suspectMs: 150,
      rotateMs: 5_000,
      rotateAuto: true,
      leader: 'any',
    },
  },
}

export const LOAD: LoadStatus = {
  heavy: [],
  indexGaps: [],
  callers: [],
  overload: undefined,
  failures: [],
  upMs: 1_500.5,
  committed: 5,
  aborted: 4,
  failed: 3,
  waiting: 2,
  durations: [{ ms: 0.5, count: 12 }],
  programs: [{ id: 1, text: 'get ?;', runs: 12, cost: 24 }],
}

export const COMMITTED: Response = {
  type: 'committed',
  revision: 7,
  reads: new Map([['a', 'A']]),
  value: 5n,
  complete: true,
}

/** A fake handler that records requests, so that the test can respond to them. */
export class FakeHandler implements ApiHandler {
  readonly asked: { readonly request: Request; readonly respond: Respond }[] = []
  stopping = false
  cluster: string | undefined
  latestRestore: CompleteRestore | undefined
  membership: Membership | null = null
  /** Notifies the server of a membership change. Tests must call this after setting `membership`. */
  changed: () => void = () => {}
  /** If set, this function answers each request immediately. */
  respond: ((request: Request) => Response) | null = null

  submit(request: Request, respond: Respond): void {
    this.asked.push({ request, respond })
    if (this.respond !== null) respond(this.respond(request))
  }

  onMembership(changed: () => void): void {
    this.changed = changed
  }

  async status(hash: boolean): Promise<NodeStatus> {
    return hash ? { ...STATUS, state: { hash: Uint8Array.of(1, 2), slot: 7 } } : STATUS
  }

  load(): LoadStatus {
    return LOAD
  }

  nowMs(): number {
    return 1_000
  }
}

/** A real gRPC server backed by a fake node, and a client connected to that server. */
export interface TestApi {
  readonly address: string
  readonly handler: FakeHandler
  readonly api: { close(): void }
  readonly client: StoreClient
  stop(): void
}

export async function startApi(): Promise<TestApi> {
  const server = new Server(SERVER_OPTIONS)
  const handler = new FakeHandler()
  const api = serveClients(server, handler)
  const address = await listen(server)
  const client = new StoreClient(address, credentials.createInsecure(), SERVER_OPTIONS)
  const stop = () => {
    client.close()
    server.forceShutdown()
  }
  return { address, handler, api, client, stop }
}

/** A session's stream and the responses received on it. */
export interface TestStream {
  readonly call: ClientDuplexStream<ClientFrame, ServerFrame>
  readonly frames: WireResponse[][]
  end: { readonly code: number; readonly details: string } | null
}

export function openSession(client: StoreClient): TestStream {
  const call = client.session()
  const stream: TestStream = { call, frames: [], end: null }
  call.on('data', (frame: ServerFrame) => stream.frames.push(frame.responses))
  call.on('error', () => undefined)
  call.on('status', ({ code, details }) => {
    stream.end = { code, details }
  })
  return stream
}

export const frame = (requests: WireRequest[], rest: Partial<ClientFrame> = {}): ClientFrame => ({
  hello: undefined,
  session: 0,
  acked: 0,
  requests,
  ...rest,
})
export const HELLO = { protocolVersion: 1 }
export const program = (number: number, text: string, timeoutMs = 0): WireRequest => ({
  number,
  timeoutMs,
  kind: { $case: 'program', value: { text, parameters: [] } },
})
