import type { Value } from '../../lang/index.ts'
import type { Response, RestoreChunk } from '../../node/exec/index.ts'
import { isInternalKey } from '../../node/shared/sorted-keys.ts'
import { encodePatch, type Patch, type PatchEntry } from '../../node/store/index.ts'
import type { Random } from '../support/random.ts'
import { Failure } from './failure.ts'
import { textOf } from './watch-truth.ts'
import type { World } from './world.ts'

/** The backup's last revision. It is higher than any revision that the new cluster reaches before the restore. */
const REVISION = 5_000
/**
 * The last revision of the original cluster, which kept running after the backup was taken. The simulation tries to
 * resume a watch from this revision on the restored cluster.
 */
export const LOST_REVISION = 6_000
/** Timeout in ms after which the client resends the chunk to another node. */
const TIMEOUT_MS = 400
const REQUEST_ID = 1
const LATE_MS = 1_000
const NAME = 'c restore'

/** A backup that is restored during fault injection. Its keys do not overlap with any workload's. */
export class SimBackup {
  readonly entries: ReadonlyMap<string, PatchEntry>
  /** The keys that may be overwritten after the restore. */
  readonly changing: ReadonlySet<string>

  /** `indexed` contains an index and its records, in key order. */
  constructor(random: Random, indexed: readonly (readonly [key: string, value: Value])[]) {
    const keys = Array.from({ length: 3 + random.below(20) }, (_, n) => `restored ${String(n).padStart(2, '0')}`)
    this.entries = new Map(
      [...indexed, ...keys.map((key) => [key, `of ${key}`] as const)].map(([key, value]) => [
        key,
        { revision: 1 + random.below(REVISION), version: isInternalKey(key) ? 0 : random.below(9), value },
      ]),
    )
    this.changing = new Set(indexed.map(([key]) => key))
  }

  chunk(from: number, count: number): RestoreChunk {
    const entries = new Map([...this.entries].slice(from, from + count))
    const patch = encodePatch({ revision: REVISION, timeMs: 1, entries, sessions: new Map() })
    return { backup: 'the backup', entries: this.entries.size, from, patch, requestId: REQUEST_ID }
  }
}

/**
 * Restores a backup by sending its chunks to arbitrary nodes. The `begun` callback runs after the first entries are
 * restored, so that clients can try to run programs during the restore.
 */
export function restoreInSim(world: World, backup: SimBackup, random: Random, begun: () => void): void {
  let restored = 0
  let target = random.pick(world.machines).name
  /** Identifies the latest attempt, so that we can ignore responses to earlier attempts. */
  let turn = 0
  const attempt = (): void => {
    if (restored === backup.entries.size) return
    turn += 1
    const mine = turn
    const again = (ms: number): void => {
      world.schedule.after(ms, () => {
        if (mine === turn) attempt()
      })
    }
    const responded = (response: Response): void => {
      if (mine !== turn) return
      if (response.type === 'committed') {
        const isFirst = restored === 0
        restored = Number(response.value)
        if (isFirst) begun()
        sendLateUndo(world)
        if (restored === backup.entries.size) world.schedule.after(LATE_MS, () => sendLateChunk(world, backup))
        return again(0)
      }
      if (response.type === 'failed' && response.code !== 'overloaded') {
        // The cluster eventually forgets a finished restore and then rejects late retries. Such a rejection is
        // harmless.
        if (world.truth.decrees.restore?.isFinished === true) {
          if (restored === 0) begun()
          restored = backup.entries.size
          return
        }
        throw new Failure('client', `a backup chunk was rejected: ${response.message}`)
      }
      const leader = response.type === 'redirect' ? response.leader?.address : undefined
      if (leader !== undefined && world.hasMachineAt(leader)) target = world.machineAt(leader).name
      else if (response.type === 'redirect') target = random.pick(world.machines).name
      again(random.between(1, 30))
    }
    const chunk = backup.chunk(restored, 1 + random.below(4))
    world.network.send(NAME, target, () => {
      world
        .machine(target)
        .restore({ type: 'restore', chunk }, (response) => world.network.send(target, NAME, () => responded(response)))
    })
    world.schedule.after(TIMEOUT_MS, () => {
      if (mine !== turn) return
      target = random.pick(world.machines).name
      attempt()
    })
  }
  attempt()
}

/** Sends an undo whose id the cluster has already recorded, as the retry of an earlier undo would. It must do nothing. */
function sendLateUndo({ machines, witness }: World): void {
  for (const machine of machines) {
    machine.restore({ type: 'undoRestore', requestId: REQUEST_ID }, ({ type }) => {
      if (type === 'committed') witness.record('late undo of a restore ignored')
    })
  }
}

/** Repeats a chunk after programs may have changed its entries. A cluster that remembers the restore must accept it. */
function sendLateChunk(world: World, backup: SimBackup): void {
  for (const machine of world.machines) {
    machine.restore({ type: 'restore', chunk: backup.chunk(0, backup.entries.size) }, (response) => {
      if (response.type === 'committed') world.witness.record('late chunk of a finished restore acknowledged')
      if (response.type === 'failed' && response.message.includes('restored here before'))
        world.checkSoon(() => fail('a late chunk of a finished restore was rejected'))
    })
  }
}

/**
 * Checks a restore against the chosen decrees. Each backup entry must be written exactly once. Nothing else may be
 * written while the restore is in progress.
 */
export class RestoreTruth {
  readonly #backup: SimBackup
  readonly #restored = new Set<string>()

  constructor(backup: SimBackup) {
    this.#backup = backup
  }

  get isInProgress(): boolean {
    return this.#restored.size > 0 && this.#restored.size < this.#backup.entries.size
  }

  get isFinished(): boolean {
    return this.#restored.size === this.#backup.entries.size
  }

  /**
   * Checks a chosen decree against the backup, and returns the restored keys. The restore's last decree may also
   * contain ordinary writes, because programs can run as soon as the restore finishes.
   */
  add(slot: number, { entries }: Patch): ReadonlySet<string> {
    const keys = new Set<string>()
    const wasUnderWay = this.isInProgress
    for (const [key, { revision, version, value }] of entries) {
      const entry = this.#backup.entries.get(key)
      if (entry === undefined) continue
      if (revision > REVISION && this.#backup.changing.has(key)) {
        // The decree that restores the key may also overwrite it.
        this.#restored.add(key)
        continue
      }
      if (this.#restored.has(key)) fail(`slot ${slot} restores ${key} again`)
      if (textOf(entry) !== textOf({ revision, version, value })) {
        fail(`slot ${slot} restores ${key} at revision ${revision}, version ${version}`)
      }
      this.#restored.add(key)
      keys.add(key)
    }
    if (wasUnderWay && this.isInProgress && keys.size < entries.size) {
      fail(`slot ${slot} contains a program's writes in the middle of a restore`)
    }
    return keys
  }
}

function fail(what: string): never {
  throw new Failure('invariants', what)
}
