import { Server } from '@grpc/grpc-js'
import { connectSession } from '../../client/connect.ts'
import { encodeProgram } from '../../client/program/program.ts'
import type { Session } from '../../client/session/session.ts'
import { ServedThreadCall, serveClients } from '../../node/api/index.ts'
import { connectPeers, createMemoryNetwork } from '../../node/peer/index.ts'
import { Node } from '../../node/runtime/node.ts'
import { SERVER_OPTIONS } from '../../node/shared/limits.ts'
import { openMemoryStore } from '../../node/store/index.ts'
import { listen } from '../../proto/testing/addresses.ts'
import type { ThreadCall } from '../../proto/wire/thread-call.ts'

const SILENT = { info: () => undefined, warn: () => undefined, error: () => undefined, debug: () => undefined }
/** Minimal timeouts, because the node has no peers to wait for. */
const MINIMAL_TIMEOUTS = { rotateTicks: 0, heartbeatTicks: 1, suspectTicksMin: 1, suspectTicksMax: 2 }

/** A dedicated test node, and a client session connected to it. */
export interface FreshNode {
  readonly session: Session
  /** The node's gRPC address. */
  readonly address: string
  /** Serves an in-process call. */
  accept(call: ThreadCall): void
  stop(): Promise<void>
}

/** Starts a node with an empty in-memory store, serves it over gRPC on loopback, and opens a client session to it. */
export async function startFreshNode(): Promise<FreshNode> {
  const onFatal = (why: string, error?: unknown) => {
    throw new Error(why, { cause: error })
  }
  const server = new Server(SERVER_OPTIONS)
  // Listen first, so that the node can advertise its real address. If we used a placeholder address, the client would
  // mistake it for a second node and send retries there.
  const address = await listen(server)
  const store = await openMemoryStore()
  const { peers } = await connectPeers(createMemoryNetwork(), address)
  const options = { address, addresses: [address], store, peers, log: SILENT, core: MINIMAL_TIMEOUTS, onFatal }
  const node = await Node.start({ ...options, history: {} })
  const served = serveClients(server, node)
  const session = await connectSession(address)
  // Opening a session consumes a revision. Force the session to open now with a dummy write, so that the revision does
  // not change unexpectedly during a test.
  await session.execute(encodeProgram('if false { put "k" 1; }'), true)
  return {
    session,
    address,
    accept: (call) => served.accept(call.method, new ServedThreadCall(call)),
    stop: async () => {
      session.close()
      server.forceShutdown()
      await node.stop()
    },
  }
}
