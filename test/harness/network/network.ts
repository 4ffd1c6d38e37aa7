import type { Launch } from '../../support/cluster.ts'

/** A sender or receiver: a node, identified by its public address, or `CLIENTS`. */
export type Party = string

/** All clients together. They run in one process and have the same place in the network. */
export const CLIENTS: Party = 'clients'

/** One direction between two parties. */
export interface Path {
  readonly from: Party
  readonly to: Party
}

/** The condition of a path. */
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
 * Lifts an imposed condition. Idempotent. With `resets`, also resets the connections on the paths, if the network
 * supports that.
 */
export type Mend = (resets?: boolean) => void

/** The network between nodes and clients, in which paths can be impaired. */
export abstract class Network {
  /** The public addresses of the nodes. */
  abstract readonly addresses: readonly string[]
  /** The conditions that this network supports. */
  abstract readonly can: ReadonlySet<ConditionName>
  readonly #imposed = new Map<string, Imposed[]>()

  /** How to start the server of a node. */
  abstract launch(address: string): Launch

  /** Must be called directly after a node's process has started, so that its connections can be identified. */
  abstract started(address: string, pid: number): void

  abstract close(): Promise<void>

  /**
   * Imposes a condition on paths. If a path has several, the most recent applies; lifting it restores the previous one.
   */
  impose(paths: readonly Path[], condition: Condition): Mend {
    const imposed: Imposed = { condition }
    for (const path of paths) this.#of(path).push(imposed)
    this.#changed(paths)
    let isMended = false
    return (resets = false) => {
      if (isMended) return
      isMended = true
      if (resets) this.reset(paths)
      for (const path of paths) {
        const all = this.#of(path)
        all.splice(all.indexOf(imposed), 1)
      }
      this.#changed(paths)
    }
  }

  conditionOf(path: Path): Condition {
    return this.#of(path).at(-1)?.condition ?? OPEN
  }

  protected abstract apply(changes: readonly PathChange[]): void

  /** Breaks the connections on these paths, if the network supports that. */
  protected abstract reset(paths: readonly Path[]): void

  #changed(paths: readonly Path[]): void {
    this.apply(paths.map((path) => ({ ...path, condition: this.conditionOf(path) })))
  }

  #of({ from, to }: Path): Imposed[] {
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

/** Both directions between each of `some` and each of `others`. */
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
