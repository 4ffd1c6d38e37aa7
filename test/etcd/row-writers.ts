import { Pool } from 'pg'
import { waitFor } from '../support/wait.ts'

/** Queries a writable server's timeline, which changes with every promotion. Returns null on a standby. */
const TIMELINE = `SELECT CASE WHEN NOT pg_is_in_recovery()
  THEN ('x' || left(pg_walfile_name(pg_current_wal_lsn()), 8))::bit(32)::int END AS timeline`

/**
 * Tracks which PostgreSQL servers are writable, inserts rows on the newest primary, and records the acknowledged rows.
 */
export class RowWriters {
  /** One message per split-brain incident, in which an old primary stayed writable after a new one took over. */
  readonly rivals: string[] = []
  readonly #pools: readonly Pool[]
  readonly #acknowledged = new Set<string>()
  readonly #loops: readonly Promise<unknown>[]
  #newest = { server: -1, timeline: 0 }
  #isStopped = false

  constructor(urls: readonly string[]) {
    this.#pools = urls.map((url) => new Pool({ connectionString: url, connectionTimeoutMillis: 2_000 }))
    this.#loops = this.#pools.flatMap((pool, server) => {
      // Ignore connection errors here. If the connection is lost, the next query will report it.
      pool.on('error', () => undefined)
      return [
        this.#repeat(() => this.#checkTimeline(pool, server)),
        this.#repeat((count) => this.#write(pool, server, count)),
      ]
    })
  }

  /** Repeats `act` until the writers are stopped. Errors are ignored, because the tests kill servers on purpose. */
  #repeat(act: (count: number) => Promise<void>): Promise<unknown> {
    let count = 0
    const next = async () => {
      count += 1
      if (!this.#isStopped) await act(count)
      return this.#isStopped
    }
    return waitFor('the end of the test', next, Number.POSITIVE_INFINITY)
  }

  async #checkTimeline(pool: Pool, server: number): Promise<void> {
    const before = this.#newest
    const { rows } = await pool.query<{ readonly timeline: number | null }>(TIMELINE)
    const timeline = rows[0]?.timeline ?? null
    if (timeline === null) return
    const newest = this.#newest
    if (timeline > newest.timeline) this.#newest = { server, timeline }
    // PostgreSQL starts a new timeline at each promotion, so a primary on an older timeline means split brain. We
    // compare `timeline` with the newest timeline known before the query, so that a failover during the query does not
    // cause a false alarm.
    else if (timeline < before.timeline || (timeline === newest.timeline && server !== newest.server)) {
      this.rivals.push(`${server} on timeline ${timeline}, after ${newest.server} on ${newest.timeline}`)
    }
  }

  async #write(pool: Pool, server: number, count: number): Promise<void> {
    if (server !== this.#newest.server) return
    const name = `${server}-${count}`
    await pool.query(`CREATE TABLE IF NOT EXISTS rows (name text); INSERT INTO rows VALUES ('${name}')`)
    this.#acknowledged.add(name)
  }

  /** Waits until ten more rows have been acknowledged. */
  async progress(): Promise<void> {
    const enough = this.#acknowledged.size + 10
    await waitFor('a server to accept writes', () => this.#acknowledged.size >= enough)
  }

  /** Returns the acknowledged rows that are missing from the newest primary. */
  lost(): Promise<readonly string[]> {
    return waitFor('the rows on the primary', async () => {
      const confirmed = [...this.#acknowledged]
      const answer = await this.#pools[this.#newest.server]?.query<{ readonly name: string }>('SELECT name FROM rows')
      const found = new Set(answer?.rows.map(({ name }) => name))
      return confirmed.filter((name) => !found.has(name))
    })
  }

  async stop(): Promise<void> {
    this.#isStopped = true
    await Promise.all(this.#loops)
    await Promise.all(this.#pools.map((pool) => pool.end()))
  }
}
