import { FULL_MODULE_PREFIX } from '../../node/codec/modules.ts'
import type { Response } from '../../node/exec/index.ts'
import type { Random } from '../support/random.ts'
import { LiveSubscriber, type SimQuery } from './live-subscriber.ts'
import { Operator } from './operator.ts'
import type { World } from './world.ts'

const KEYS = ['live/0', 'live/1', 'live/2', 'live/3', 'live/4']
const VERSIONS = ['first version', 'second version', 'third version']

/** A query for the keys and revisions that `loop` finds. It must find the first `limit` existing ones of `keys`. */
function listing(loop: string, keys: readonly string[], limit = keys.length): SimQuery {
  return {
    text: `out = ""; for ${loop} { if exists k { out += k + "@" + str(revision k) + " "; } } return out;`,
    expected: (entryOf) =>
      keys
        .filter((key) => entryOf(key) !== null)
        .slice(0, limit)
        .map((key) => `${key}@${entryOf(key)?.split(' ')[0]} `)
        .join(''),
  }
}

const SHARED = listing('k, _ in scan "live/"', KEYS)
const QUERIES: readonly SimQuery[] = [
  SHARED,
  SHARED,
  SHARED,
  SHARED,
  listing('k, _ in scan "live/" limit 9', KEYS),
  listing('k, _ in scan "live/" reverse', KEYS.toReversed()),
  listing('k in ["live/0", "live/1"]', KEYS.slice(0, 2)),
  listing('k, _ in scan "live/" limit 2', KEYS, 2),
  listing('k, _ in scan "live/" reverse limit 1', KEYS.toReversed(), 1),
  listing('k, _ in scan "restored " limit 2', ['restored 00', 'restored 01']),
  {
    text: 'call live.current',
    expected: (entryOf) =>
      VERSIONS.find((version) => entryOf(`${FULL_MODULE_PREFIX}live`)?.includes(Buffer.from(version).join('.'))) ?? '',
  },
]

/**
 * Subscribers of live queries, and the clients that change their results. Writes come in bursts, because a constant
 * stream of writes would soon correct a stale result.
 */
export class LiveUsers {
  readonly subscribers: readonly LiveSubscriber[]
  readonly #world: World
  readonly #random: Random
  readonly #operator: Operator
  readonly #mayCut: boolean
  #writes = 0

  /** `mayCut` allows brief partitions, which would disturb any other scenario's faults. */
  constructor(world: World, random: Random, mayCut: boolean) {
    this.#mayCut = mayCut
    this.#world = world
    this.#random = random
    this.#operator = new Operator(world, random)
    this.subscribers = QUERIES.map((query) => new LiveSubscriber(world, random, query))
  }

  /** Starts writing and deploying, until fault injection stops. */
  begin(): void {
    this.#burst()
    this.#deploy()
  }

  #burst(): void {
    const { schedule, isStorm } = this.#world
    if (!isStorm) return
    if (this.#mayCut) this.#cutBriefly()
    for (let left = this.#random.below(5); left >= 0; left -= 1)
      schedule.after(this.#random.between(0, 100), () => this.#write())
    schedule.after(this.#random.between(400, 700), () => this.#burst())
  }

  /** Makes a follower miss a burst. It catches up, perhaps from a snapshot, before it would close its streams. */
  #cutBriefly(): void {
    const { machines, network, schedule } = this.#world
    const { name, engine } = this.#random.pick(machines)
    if (engine?.core?.role !== 'follower') return
    for (const other of machines) network.cut(other.name, name)
    schedule.after(200, () => network.heal())
  }

  #write(): void {
    const { schedule, machines, caller } = this.#world
    const text = this.#random.chance(0.6) ? 'put $k 1;' : 'delete $k;'
    const kind = { type: 'program', text, parameters: new Map([['k', this.#random.pick(KEYS)]]) } as const
    const request = { session: `xlive ${this.#writes++}`, number: 1, acked: 1, deadlineMs: 0, caller, kind }
    const responded = (response: Response): void => {
      if (response.type === 'committed') schedule.after(0, () => this.subscribers[0]?.connect(response.revision))
    }
    this.#random.pick(machines).submit(request, 1_000, responded, () => {}, true)
  }

  #deploy(): void {
    const source = this.#random.pick(VERSIONS)
    const text = `module live; export program current() { return "${source}"; }`
    const programs = [{ name: 'current', canWrite: false, text }]
    const module = { name: 'live', hash: '', deployedMs: 0, programs, source, description: '', indexes: [] }
    this.#operator.manageModules({ type: 'deploy', module }, () =>
      this.#world.schedule.after(this.#random.between(500, 2_000), () => {
        if (this.#world.isStorm) this.#deploy()
      }),
    )
  }
}
