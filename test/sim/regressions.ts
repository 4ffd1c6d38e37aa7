import type { RareWitnessName } from './witness.ts'

/** A past bug, and the seed that serves as its regression test. */
export interface Regression {
  readonly bug: string
  /** The rare situation that triggered the bug. The run must reach it, or the seed no longer tests the fix. */
  readonly witness: RareWitnessName
  readonly seed: number
  readonly nodes: 3 | 5
}

/**
 * Seeds that guard against past bugs. Each run must pass, and must reach the situation that triggered its bug
 * (`witness`). A code change can steer a seed away from that situation. To find a new seed, try its variants (see
 * `VARIANT_STEP`), or run `npm run sim -- --seeds 300 --nodes N`, which lists the seeds for each witness.
 */
export const REGRESSIONS: readonly Regression[] = [
  {
    bug: 'two nodes that were far behind asked only each other for the missing slots',
    witness: 'lagging node synced from another lagging node',
    seed: 20_000_000_577,
    nodes: 5,
  },
  {
    bug: "on a lossy link, two lagging nodes spoiled each other's snapshots",
    witness: 'lagging source offered the rest of a snapshot',
    seed: 913_700_002,
    nodes: 3,
  },
  {
    bug: 'a source below the floor spoiled a whole snapshot, and only the leader was asked instead',
    witness: 'whole snapshot skipped a source below the floor',
    seed: 63,
    nodes: 5,
  },
  {
    bug: 'a deleted row came back with a whole snapshot from a node that had received one itself',
    witness: 'whole snapshot with a tombstone in the slot of a live row',
    seed: 53,
    nodes: 5,
  },
  {
    bug: 'a node was removed while it was down, and so were all members that it knew',
    witness: 'removed node knew no remaining member',
    seed: 21,
    nodes: 3,
  },
  {
    bug: 'a node knew that it was removed, and the new nodes at the former addresses did not tell it to exit',
    witness: 'removed node asked the new node at a former address',
    seed: 31,
    nodes: 3,
  },
  {
    bug: 'a member returned and knew none of the other members, which needed its vote',
    witness: 'needed member knew no other member',
    seed: 89,
    nodes: 3,
  },
  {
    bug: 'a node became leader immediately after startup, and its first decree had no timestamp',
    witness: 'decree proposed before the first tick',
    seed: 578,
    nodes: 3,
  },
  {
    bug: 'a node caught up from a snapshot in an idle cluster, and never served its history',
    witness: 'decree requested after a snapshot',
    seed: 957_300_118,
    nodes: 3,
  },
  {
    bug: 'a node kept voting with an older copy of its disk',
    witness: 'reverted disk detected by a peer',
    seed: 212,
    nodes: 3,
  },
]
