import { cpSync } from 'node:fs'
import { basename } from 'node:path'
import { parseShape } from '../../lang/index.ts'
import { serveAdmin, serveClients } from '../../node/api/index.ts'
import { Parser } from '../../node/parser/index.ts'
import { connectPeers, createMemoryNetwork } from '../../node/peer/index.ts'
import { Node } from '../../node/runtime/node.ts'
import { isLockFile } from '../../node/store/directory/lock.ts'
import { openDiskStore, type Store } from '../../node/store/index.ts'
import { Failure } from '../sim/failure.ts'
import { fromStore, History } from './model.ts'
import { Listener } from './network.ts'
import { Process } from './process.ts'
import { replace } from './replace.ts'
import type { World } from './world.ts'

replace(Parser.prototype, 'parse', (process, ...[job, done]: Parameters<Parser['parse']>) =>
  process.after(1, () => done(parseShape(job))),
)

const ignore = () => {}
const SILENT = { debug: ignore, info: ignore, warn: ignore, error: ignore }

const SMALL_STORE = { rowCacheBytes: 2 ** 16, firstSegmentBytes: 2 ** 17, segmentBytes: 2 ** 17 }

/** A data directory and its history. */
export interface Image {
  readonly path: string
  readonly history: History
}

/** A cluster of one real node. Its backups do not depend on the number of nodes, and `test/sim` covers replication. */
export class Machine {
  readonly address: string
  readonly #world: World
  #path: string
  #history: History | undefined
  #clockAheadMs = 0
  #running: { process: Process; listener: Listener; stop(): Promise<void>; isObserved: boolean } | undefined

  constructor(world: World, address: string, path: string) {
    this.#world = world
    this.address = address
    this.#path = path
  }

  /** Defined once the machine has been started. */
  get history(): History {
    return this.#history!
  }

  get isRunning(): boolean {
    return this.#running !== undefined
  }

  get clockAheadMs(): number {
    return this.#clockAheadMs
  }

  set clockAheadMs(ms: number) {
    this.#clockAheadMs = ms
    if (this.#running) this.#running.process.clockAheadMs = ms
  }

  async start(): Promise<void> {
    const { address } = this
    const process = new Process(`node ${address}`, this.#world)
    process.clockAheadMs = this.#clockAheadMs
    await process.run(async () => {
      const store = await openDiskStore(this.#path, SMALL_STORE)
      this.#history ??= this.#world.addHistory(new History(basename(this.#path), this.#stateOf(store)))
      const history = this.#history
      const write = store.write.bind(store)
      history.startAt(Math.max(store.restored.accepted?.slot ?? 0, store.restored.marks.complete))
      store.write = (writes, isDeferred) => {
        if (running.isObserved) {
          for (const each of writes) {
            // A single node chooses what it accepts.
            if (each.type !== 'accepted') continue
            history.cluster = each.decree.header.config.cluster
            history.add(each.slot, each.decree.body, this.#world.trueMs)
          }
        }
        return write(writes, isDeferred)
      }
      const running = { process, isObserved: true }
      const { peers } = await connectPeers(createMemoryNetwork(), address)
      const onFatal = (why: string, error: unknown) =>
        this.#world.fail(new Failure('invariants', `${process.name} failed: ${why}: ${(error as Error)?.stack}`))
      const node = await Node.start({
        address,
        addresses: [address],
        mayMove: true,
        store,
        peers,
        log: SILENT,
        onFatal,
      })
      const listener = new Listener(address, process)
      serveClients(listener.server, node)
      serveAdmin(listener.server, node.administration)
      this.#running = Object.assign(running, { listener, stop: () => node.stop() })
    })
  }

  /** Stops the node gracefully. */
  async stop(): Promise<void> {
    const running = this.#running
    if (running === undefined) return
    this.#running = undefined
    running.listener.close()
    await running.process.run(running.stop)
    running.process.kill()
  }

  /** Copies the data directory at this instant, as a snapshot of a disk does. */
  takeImage(): Image {
    const path = this.#world.newPath('data')
    cpSync(this.#path, path, { recursive: true, filter: (file) => !isLockFile(basename(file)) })
    return { path, history: this.history.fork(basename(path)) }
  }

  /** Stops the node, and continues with a copy of an image. By default, this is a crash. */
  async revertTo(image?: Image): Promise<void> {
    const { path, history } = image ?? this.takeImage()
    // Stopping releases the real resources. What the node does meanwhile has no effect outside it.
    if (this.#running) this.#running.isObserved = false
    await this.stop()
    this.#path = this.#world.newPath('data')
    cpSync(path, this.#path, { recursive: true })
    if (image !== undefined) this.#history = this.#world.addHistory(history.fork(basename(this.#path)))
  }

  #stateOf({ view }: Store) {
    const stored = [...view.scan('\0', ''), ...view.scan('', '')]
    const entries = new Map(stored.map(([key, entry]) => [key, fromStore(entry)]))
    return { slot: 0, revision: view.revision, timeMs: view.timeMs, trueMs: this.#world.trueMs, entries }
  }
}
