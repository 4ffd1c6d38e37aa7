import { type handleUnaryCall, Metadata, Server } from '@grpc/grpc-js'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import {
  type NearRequest,
  type NearResponse,
  NearService,
  type ServerFrame,
  type StatusResponse,
  StoreService,
} from '../../proto/gen/decree/v1/store.ts'
import { listen } from '../../proto/testing/addresses.ts'
import { PLAIN_CREDENTIALS } from '../../proto/transport/channel.ts'
import { HEADERS } from '../../proto/wire/headers.ts'
import { LatencyReporter } from './latency-reporter.ts'

const EVERY_MS = 5

/** Creates a latency reporter, as if the server at `address` had requested the round-trip times to `nodes`. */
function createReporter(address: string, nodes: readonly string[]): LatencyReporter {
  const reporter = new LatencyReporter(address, PLAIN_CREDENTIALS, EVERY_MS)
  const headers = new Metadata()
  headers.set(HEADERS.nodes, nodes.join())
  reporter.onAccepted(headers)
  return reporter
}

const responses = (count: number): ServerFrame => ({
  responses: Array.from({ length: count }, () => ({ number: 1, kind: undefined })),
  members: undefined,
})

describe("a client's latency report", () => {
  let server: Server
  let address: string
  let reports: NearRequest[]
  let asked = 0
  let onAsked: () => void
  let reporter: LatencyReporter | undefined

  beforeEach(async () => {
    reports = []
    asked = 0
    onAsked = () => {}
    server = new Server()
    const report: handleUnaryCall<NearRequest, NearResponse> = (call, send) => {
      reports.push(call.request)
      send(null, {})
    }
    server.addService(NearService, { report })
    const { status } = StoreService
    server.addService(
      { status },
      {
        status: (_: unknown, send: (error: null, found: StatusResponse) => void) => {
          asked += 1
          onAsked()
          send(null, STATUS)
        },
      },
    )
    address = await listen(server)
  })

  afterEach(() => {
    reporter?.close()
    server.forceShutdown()
  })

  const waitForReports = (times: number) =>
    expect.poll(() => reports.length, { interval: 5, timeout: 50_000 }).toBe(times)

  it('contains the latency to each reachable node and the number of calls since the last report', async () => {
    reporter = createReporter(address, [address, '127.0.0.1:1'])
    reporter.received(responses(3))
    reporter.received(responses(4))
    await waitForReports(1)
    expect(reports[0]?.calls).toBe(7)
    expect(reports[0]?.distances.map((node) => node.address)).toEqual([address])
    expect(reports[0]?.distances[0]?.ms).toBeGreaterThan(0)
    expect(reports[0]?.distances[0]?.ms).toBeLessThan(2_000)
    reporter.received(responses(2))
    await waitForReports(2)
    expect(reports[1]?.calls).toBe(2)
  })

  it('is sent to the leader, even if the client is connected to a follower', async () => {
    // Simulate a connection to a follower at 127.0.0.1:1. The leader is at `address`.
    reporter = createReporter('127.0.0.1:1', [address])
    reporter.received(responses(1))
    await waitForReports(1)
  })

  it('takes no more samples from a node that has left the cluster', async () => {
    reporter = createReporter(address, [address])
    onAsked = () => reporter?.received({ responses: [], members: { version: 2, addresses: ['127.0.0.1:1'] } })
    reporter.received(responses(1))
    await waitForReports(1)
    expect(asked).toBe(1)
  })

  it('is not sent while the client is idle or after it has closed', async () => {
    reporter = createReporter(address, [address])
    reporter.received(responses(1))
    reporter.close()
    const other = createReporter(address, [address])
    other.received(responses(1))
    await waitForReports(1)
    other.close()
    expect(reports).toHaveLength(1)
    expect(asked).toBe(3)
  })
})

const STATUS: StatusResponse = {
  version: '',
  id: '',
  address: '',
  role: 'leader',
  leader: '',
  ballot: 0,
  applied: 0,
  complete: 0,
  revision: 0,
  members: [],
  cluster: '',
  stateHash: Buffer.alloc(0),
  hashSlot: 0,
  programs: undefined,
  clockAheadMs: 0,
  held: undefined,
  membersVersion: 1,
  membersSettled: true,
  change: undefined,
  faults: [],
  comparisonMs: 0,
  comparedMs: 0,
  peers: [],
  process: undefined,
  load: undefined,
}
