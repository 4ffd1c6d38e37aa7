import type { Launch } from '../../support/cluster.ts'

/** A sender or receiver: a node, identified by its public address, or `CLIENTS`. */
export type Party = string

/** Stands for all clients. They run in one process, so the network treats them as a single endpoint. */
export const CLIENTS: Party = 'clients'

/** A one-way network path from a sender to a receiver. */
export interface Path {
  readonly from: Party
  readonly to: Party
}

/** The state of a network path: either open, or impaired by a simulated fault. */
export type Condition =
  | { readonly type: 'open' }
  /** Nothing arrives, and the sender gets no error. Data in flight may arrive when the path reopens. */
  | { readonly type: 'cut' }
  /** Connection attempts fail immediately. */
  | { readonly type: 'refused' }
  | { readonly type: 'delayed'; readonly delayMs: number }
  | { readonly type: 'slow'; readonly bytesPerSecond: number }

export type ConditionName = Exclude<Condition['type'], 'open'>

/** A path and its new condition. */
export interface PathChange extends Path {
  readonly condition: Condition
}

/**
 * Removes a network fault injected by `Network.impose`. Idempotent. If `resets` is true, also resets the connections on
 * the affected paths, provided that the network supports resets.
 */
export type Heal = (resets?: boolean) => void

/** The network between nodes and clients, in which paths can be impaired. */
export abstract class Network {
  /** The public addresses of the nodes. */
  abstract readonly addresses: readonly string[]
  /** The conditions that this network supports. */
  abstract readonly can: ReadonlySet<ConditionName>
  readonly #imposed = new Map<string, Imposed[]>()

  /** Returns the command prefix and server options needed to start a node in this network. */
  abstract launch(address: string): Launch

  /**
   * Tells the network a node's process id, so that the network can recognize that node's connections. Call this
   * immediately after starting the process.
   */
  abstract started(address: string, pid: number): void

  abstract close(): Promise<void>

  /**
   * Applies a network condition to the paths, and returns a function that removes the condition. Conditions stack: only
   * the newest one on a path is in effect. Removing it restores the previous one.
   */
  impose(paths: readonly Path[], condition: Condition): Heal {
    const imposed: Imposed = { condition }
    for (const path of paths) this.#conditionsOn(path).push(imposed)
    this.#changed(paths)
    let isMended = false
    return (resets = false) => {
      if (isMended) return
      isMended = true
      if (resets) this.reset(paths)
      for (const path of paths) {
        const all = this.#conditionsOn(path)
        all.splice(all.indexOf(imposed), 1)
      }
      this.#changed(paths)
    }
  }

  conditionOf(path: Path): Condition {
    return this.#conditionsOn(path).at(-1)?.condition ?? OPEN
  }

  protected abstract apply(changes: readonly PathChange[]): void

  /** Breaks the connections on these paths, if the network supports that. */
  protected abstract reset(paths: readonly Path[]): void

  #changed(paths: readonly Path[]): void {
    this.apply(paths.map((path) => ({ ...path, condition: this.conditionOf(path) })))
  }

  #conditionsOn({ from, to }: Path): Imposed[] {
    const key = `${from} ${to}`
    const known = this.#imposed.get(key)
    if (known !== undefined) return known
    const all: Imposed[] = []
    this.#imposed.set(key, all)
    return all
  }
}

interface Imposed {
  readonly condition: Condition
}

const OPEN: Condition = { type: 'open' }

/** Returns the paths from every party in `some` to every party in `others`, and the reverse paths. */
export function between(some: readonly Party[], others: readonly Party[]): readonly Path[] {
  return some.flatMap((one) =>
    others
      .filter((other) => other !== one)
      .flatMap((other) => [
        { from: one, to: other },
        { from: other, to: one },
      ]),
  )
}
