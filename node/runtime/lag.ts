import type { MemberBody } from '../peer/index.ts'

/** A node has caught up once it completes a slot within this time of hearing about it. */
const CAUGHT_UP_MS = 1_000
/** It is behind again if that takes this long. The margin keeps checkpoints and elections from changing the verdict. */
const BEHIND_MS = 5_000

/** Whether a message reveals the latest chosen slot. A leader that is still taking over sends heartbeats without it. */
export function reportsChosen(body: MemberBody): boolean {
  return body.type === 'accept' || (body.type === 'heartbeat' && body.chosen > 0)
}

/** Decides whether a node keeps up with its cluster. Lag is measured in time, because a slot can have any size. */
export class LagMonitor {
  /** A node that has just started does not know what it has missed. */
  isBehind = true
  #target: { readonly slot: number; readonly atMs: number } | null = null

  /** Call this several times a second. `chosen` is the latest chosen slot, or null while no leader reports it. */
  sample(nowMs: number, complete: number, chosen: number | null): void {
    const { slot = 0, atMs = Number.NEGATIVE_INFINITY } = this.#target ?? {}
    if (nowMs - atMs > BEHIND_MS) this.isBehind = true
    if (chosen === null || complete < slot) return
    if (nowMs - atMs <= CAUGHT_UP_MS) this.isBehind = false
    this.#target = { slot: chosen, atMs: nowMs }
  }
}
