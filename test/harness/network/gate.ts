import { once } from 'node:events'
import { connect, createServer, type Server, type Socket } from 'node:net'
import { hostOf, portOf } from '../../../proto/transport/address.ts'
import { Flow } from './flow.ts'
import type { Condition, Party, Path } from './network.ts'

/** The callbacks through which a `Gate` (the proxy in front of a node) queries the simulated network. */
export interface GateKeeper {
  /** Returns the node or client at the other end of `socket`, or null if it can no longer be identified. */
  ownerOf(socket: Socket): Party | null
  conditionOf(path: Path): Condition
}

/**
 * The proxy in front of one node, listening on the node's public address. While a network path is cut, the proxy still
 * accepts connections on that path, but forwards no data until the path is restored.
 */
export class Gate {
  readonly #node: Party
  readonly #target: string
  readonly #keeper: GateKeeper
  readonly #server: Server
  readonly #connections = new Set<Connection>()

  /**
   * `node` is the node's public `host:port`, which the gate listens on. `target` is the node's actual listen address,
   * which the gate forwards to.
   */
  constructor(node: Party, target: string, keeper: GateKeeper) {
    this.#node = node
    this.#target = target
    this.#keeper = keeper
    this.#server = createServer({ allowHalfOpen: true, pauseOnConnect: true, noDelay: true }, (socket) => {
      socket.on('error', () => undefined)
      this.#accept(socket)
    })
  }

  async open(): Promise<void> {
    this.#server.listen(portOf(this.#node), hostOf(this.#node))
    await once(this.#server, 'listening')
  }

  /** Applies new network conditions to the connections from `other` to this gate's node. */
  changed(other: Party): void {
    for (const connection of this.#connections) if (connection.party === other) connection.update()
  }

  reset(other: Party): void {
    for (const connection of this.#connections) if (connection.party === other) connection.reset()
  }

  async close(): Promise<void> {
    for (const connection of this.#connections) connection.reset()
    this.#server.close()
    await once(this.#server, 'close')
  }

  #accept(socket: Socket): void {
    const party = this.#keeper.ownerOf(socket)
    if (party === null) {
      socket.destroy()
      return
    }
    const connection = new Connection(socket, this.#target, party, () => ({
      there: this.#keeper.conditionOf({ from: party, to: this.#node }),
      back: this.#keeper.conditionOf({ from: this.#node, to: party }),
    }))
    this.#connections.add(connection)
    socket.on('close', () => this.#connections.delete(connection))
    connection.update()
  }
}

/** Returns the current network conditions towards the node (`there`) and away from it (`back`). */
type GetConditions = () => { readonly there: Condition; readonly back: Condition }

class Connection {
  readonly party: Party
  readonly #incoming: Socket
  readonly #target: string
  readonly #conditions: GetConditions
  #upstream: Socket | null = null
  #flows: { readonly there: Flow; readonly back: Flow } | null = null

  constructor(near: Socket, target: string, party: Party, ways: GetConditions) {
    this.#incoming = near
    this.#target = target
    this.party = party
    this.#conditions = ways
  }

  update(): void {
    const { there, back } = this.#conditions()
    if (there.type === 'refused' || back.type === 'refused') return this.reset()
    if (this.#flows !== null) {
      this.#flows.there.condition = there
      this.#flows.back.condition = back
    } else if (there.type !== 'cut' && back.type !== 'cut') this.#connect()
  }

  reset(): void {
    this.#incoming.resetAndDestroy()
    this.#upstream?.resetAndDestroy()
  }

  /** Connects to the node. Called only when the path is open in both directions, as a TCP handshake requires. */
  #connect(): void {
    if (this.#upstream !== null) return
    const far = connect({ host: hostOf(this.#target), port: portOf(this.#target), allowHalfOpen: true, noDelay: true })
    this.#upstream = far
    far.on('error', () => {
      // The node is not listening. It is too late to refuse the incoming connection, so reset the connection instead.
      if (this.#flows === null) this.reset()
    })
    far.on('connect', () => {
      if (this.#incoming.destroyed) {
        far.destroy()
        return
      }
      const { there, back } = this.#conditions()
      this.#flows = { there: new Flow(this.#incoming, far, there), back: new Flow(far, this.#incoming, back) }
    })
  }
}
