import { crc32 } from 'node:zlib'
import type { ChosenDecree, NodeId } from '../core/index.ts'
import type { Standing } from '../peer/index.ts'

/** The number of recent slots whose checksums a node remembers. */
const SLOTS_MAX = 2 ** 16

/**
 * Detects that a node has lost state that it had acknowledged, for example because its disk was reverted to a snapshot.
 * The node's own files look intact in that case, so the evidence must come from its peers. Every message carries a
 * `Standing`, which the receiver checks before it acts on the message.
 */
export class Continuity {
  /** The highest progress that each peer has reported. */
  readonly #witnessed = new Map<NodeId, number>()
  /** The checksums of chosen decrees, in a ring that is indexed by slot. */
  readonly #slots: number[] = []
  readonly #checksums: number[] = []

  /** Records a decree that this node has merged. */
  add({ slot, decree }: ChosenDecree): void {
    this.#slots[slot % SLOTS_MAX] = slot
    this.#checksums[slot % SLOTS_MAX] = crc32(decree.body)
  }

  #checksumOf(slot: number): number | undefined {
    return this.#slots[slot % SLOTS_MAX] === slot ? this.#checksums[slot % SLOTS_MAX] : undefined
  }

  /** The standing to send to `peer`. `progress` is `DurableWrites.progress`, and `slot` is the slot to vouch for. */
  standingFor(peer: NodeId, progress: number, slot: number): Standing {
    const checksum = this.#checksumOf(slot)
    const witnessed = this.#witnessed.get(peer) ?? 0
    return { progress, witnessed, slot: checksum === undefined ? 0 : slot, checksum: checksum ?? 0 }
  }

  /**
   * Checks a peer's standing. Returns `forked` if the peer has merged a different decree in `standing.slot`, and
   * `reverted` if this node once reported more than its current `progress`.
   */
  check(peer: NodeId, standing: Standing, progress: number): 'forked' | 'reverted' | null {
    this.#witnessed.set(peer, Math.max(this.#witnessed.get(peer) ?? 0, standing.progress))
    if ((this.#checksumOf(standing.slot) ?? standing.checksum) !== standing.checksum) return 'forked'
    return standing.witnessed > progress ? 'reverted' : null
  }
}
