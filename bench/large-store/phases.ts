import { existsSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { freeAddress } from '../../proto/testing/addresses.ts'
import { hostOf, portOf } from '../../proto/transport/address.ts'
import { Relay } from '../../test/support/relay.ts'
import { mebibytes } from '../resource-usage.ts'
import { DecreeStore } from './decree.ts'
import { measureIndexes } from './indexes.ts'
import { CALLERS, type Observe, STEADY_RATE, secondsOf, type Trial } from './trial.ts'

const ROUND_TRIP_MS = 50
/** A returning node has been down for this long, at this many writes per second. */
const ABSENT_SECONDS = 10
const ABSENT_RATE = 500
/** The factor by which background work may raise the p99 of Decree's clients. */
const SLOWDOWN_MAX = 2

export const timed: Observe = async (work) => `${(await secondsOf(work)).toFixed(1)} s`

/** The phases, in the order in which they run. */
export const PHASES = {
  return: async (trial) => {
    let follower = ''
    // The second follower must catch up from the one that has just restarted.
    for (const what of ['a node returns', 'another node returns directly afterwards']) {
      const spared = [follower, await trial.store.leader()]
      follower = trial.store.nodes.addresses.find((address) => !spared.includes(address)) ?? ''
      await restart(trial, what, follower)
    }
  },
  join: (trial) => addNode(trial, 'join', timed),
  'far-join': async (trial) => {
    // An etcd member receives its log over connections that it opens itself, which would bypass the proxy.
    if (trial.store instanceof DecreeStore)
      await addNode(trial, `join behind a round trip of ${ROUND_TRIP_MS} ms`, timed, ROUND_TRIP_MS)
  },
  backup: (trial) => backUp(trial, 'backup', timed),
  steady: (trial) => write(trial, 'steady load', trial.options.steadySeconds, STEADY_RATE),
  'busy-join': async (trial) => addNode(trial, 'join under load', await underLoad(trial)),
  'busy-backup': async (trial) => backUp(trial, 'backup under load', await underLoad(trial)),
  peak: (trial) => write(trial, `peak with ${CALLERS} callers`, trial.options.peakSeconds),
  migrate: (trial) => migrate(trial, false),
  'busy-migrate': (trial) => migrate(trial, true),
  indexes: async (trial) => {
    if (trial.store instanceof DecreeStore) await measureIndexes(trial, trial.store, () => underLoad(trial))
  },
  restore,
} satisfies Record<string, (trial: Trial) => Promise<void>>

async function write(trial: Trial, what: string, seconds: number, rate?: number): Promise<void> {
  const run = (length: number) => trial.writeDuring(() => pause(length * 1_000), rate)
  // Warm up the write path.
  await run(Math.min(3, seconds))
  await trial.measure(what, () => run(seconds))
}

/** Measures the undisturbed latency, for comparison with the row that follows. */
async function underLoad(trial: Trial): Promise<Observe> {
  await write(trial, 'load alone', trial.options.quietSeconds, STEADY_RATE)
  const p99MsMax = trial.store instanceof DecreeStore ? SLOWDOWN_MAX * trial.p99Ms : undefined
  return (work) => trial.writeDuring(work, STEADY_RATE, p99MsMax)
}

function restart(trial: Trial, what: string, address: string): Promise<void> {
  const { store } = trial
  return trial.measure(what, async () => {
    let times = ''
    const latencies = await trial.writeDuring(async () => {
      await store.nodes.kill(address, 'SIGTERM')
      await pause(ABSENT_SECONDS * 1_000)
      times = `start-up ${await timed(() => store.startAgain(address))}, catching up ${await timed(() => store.catchUp())}`
    }, ABSENT_RATE)
    return `${times}; in all ${latencies}`
  })
}

async function addNode(trial: Trial, what: string, observe: Observe, roundTripMs = 0): Promise<void> {
  const listen = await freeAddress()
  // A node receives messages only over incoming connections, so delaying those adds to every round trip.
  const target = { host: hostOf(listen), port: portOf(listen) }
  const relay = roundTripMs > 0 ? await Relay.open(target, roundTripMs, 'requests') : null
  let remove = async () => {}
  await trial.measure(what, () =>
    observe(async () => {
      remove = await trial.store.join({ listen, advertised: relay === null ? listen : `127.0.0.1:${relay.port}` })
    }),
  )
  await remove()
  await relay?.close()
}

const backupFileOf = ({ store }: Trial) => join(store.nodes.directory, 'backup')

function backUp(trial: Trial, what: string, observe: Observe): Promise<void> {
  const file = backupFileOf(trial)
  rmSync(file, { force: true })
  return trial.measure(
    what,
    async () => `${await observe(() => trial.store.backup(file))}, ${mebibytes(statSync(file).size)} MiB`,
  )
}

async function restore(trial: Trial): Promise<void> {
  const file = backupFileOf(trial)
  if (!existsSync(file)) await PHASES.backup(trial)
  await trial.store.nodes.killAll()
  trial.store = await trial.create()
  await trial.measure('restore, until all nodes serve', () => timed(() => trial.store.start(file)))
}

/** Loads small documents, changes one field of each, and deletes them. */
async function migrate(trial: Trial, isBusy: boolean): Promise<void> {
  const { store, options } = trial
  if (!(store instanceof DecreeStore)) return
  const name = isBusy ? 'busy' : 'idle'
  const file = join(store.nodes.directory, `${name}.decree`)
  writeFileSync(file, `module ${name}; export program up(k: string, v: any) { v.cents += 100; put k v ttl keep; }`)
  function* documents() {
    for (let id = 0; id < options.migrateKeys; id += 1)
      yield [`${name}/${1e8 + id}`, { id, plan: 'team', cents: 900 }] as const
  }
  let loadRate: number | undefined
  const rated: Observe = async (work) => {
    const rate = options.migrateKeys / (await secondsOf(work))
    loadRate ??= rate
    return `${Math.round(rate)} keys/s, ${(rate / loadRate).toFixed(2)} of the rate of \`load\``
  }
  await trial.measure('`load`', () => rated(() => store.load(documents())))
  const [observe, when] = isBusy ? [await underLoad(trial), ' under load'] : [rated, '']
  await trial.measure(`\`migrate\`${when}`, () => observe(() => store.command('migrate', `${name}/`, file)))
  await trial.measure(`\`delete\`${when}`, () => observe(() => store.command('delete', `${name}/`, '--yes')))
}
