import { connect } from '../../client/index.ts'
import { Processes } from '../../test/support/cluster.ts'
import { CLIENT } from '../../test/support/commands.ts'
import type { Options } from '../options.ts'
import type { Stage } from '../stage.ts'

/** The live queries use several connections, which can end up on different nodes. */
const CONNECTIONS = 3

class ContinuousBackup extends Processes {
  constructor(servers: readonly string[]) {
    super(['the backup'])
    const args = [
      '--server-ip',
      servers.join(),
      'backup',
      this.directory,
      '--every',
      '10m',
      '--keep',
      '2',
      '--continuous',
    ]
    this.run('the backup', [process.execPath, CLIENT, ...args])
  }
}

/**
 * Keeps `options.background` live queries open, and a continuous backup running. Returns a function that describes the
 * queries' activity since its last call, and throws if a query or the backup has failed.
 */
export async function startBackground(stage: Stage, servers: readonly string[], options: Options) {
  let failure: unknown
  const fail = (error: unknown) => {
    failure ??= error
  }
  const backup = await stage.withCleanup(Promise.resolve(new ContinuousBackup(servers)), (started) => started.stop())
  backup.died.catch(fail)
  let counts = { updates: 0, stale: 0, current: 0 }
  const follow = async (results: AsyncIterable<unknown>) => {
    for await (const _ of results) counts.updates += 1
  }
  for (let first = 0; first < CONNECTIONS; first += 1) {
    const db = await stage.withCleanup(connect({ servers, timeoutMs: 60_000 }), (opened) => opened.close())
    for (let n = first; n < (options.background ?? 0); n += CONNECTIONS)
      follow(db.liveCall(...queryOf(n, options), { onStatus: (status) => counts[status]++ })).catch(fail)
  }
  return (): string => {
    if (failure !== undefined) throw failure
    const { updates, stale } = counts
    counts = { updates: 0, stale: 0, current: 0 }
    return `${updates} live updates, ${stale} stale`
  }
}

/** Returns a customer's latest order or a page of tickets, depending on which data is loaded. */
function queryOf(n: number, { phases, customers }: Options): [name: string, args: object] {
  return phases[n % phases.length] === 'tpcc'
    ? ['tpcc.orderStatus', { w: 1, d: 1 + (n % 10), c: 1 + (n % customers) }]
    : ['desk.list', { project: 1 + (n % 10), status: 'open', before: Number.MAX_SAFE_INTEGER - n }]
}
