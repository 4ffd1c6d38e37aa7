import type { BrowserContextOptions, Page } from 'playwright-core'
import type { Database } from '../../client/index.ts'
import type { ProcessCluster } from '../support/cluster.ts'
import { stopOnError } from '../support/commands.ts'
import { startHttpCluster } from '../support/http-cluster.ts'
import { connect } from '../support/patience.ts'
import { Chromium } from './chromium.ts'

/** A test fixture that consists of a browser and a three-node cluster serving the web console. */
export class ConsoleFixture {
  readonly cluster: ProcessCluster
  readonly db: Database
  /** `host:port` of each node's console. */
  readonly #http: readonly string[]
  readonly #browser: Chromium

  private constructor(cluster: ProcessCluster, db: Database, http: readonly string[], browser: Chromium) {
    this.cluster = cluster
    this.db = db
    this.#http = http
    this.#browser = browser
  }

  /**
   * Starts the cluster and the browser. `given` lists the nodes' addresses. By default, unused addresses are chosen.
   */
  static async open(given?: readonly string[]): Promise<ConsoleFixture> {
    const { cluster, http } = await startHttpCluster(given ?? 3)
    return stopOnError(cluster, async () => {
      const db = await connect({ servers: cluster.addresses })
      return new ConsoleFixture(cluster, db, http, await Chromium.start())
    })
  }

  /** Opens a node's web console, by default the first node's. `place` is the URL fragment, including the `#`. */
  visit(place: string, options: BrowserContextOptions = {}, address = this.cluster.addresses[0] ?? ''): Promise<Page> {
    const http = this.#http[this.cluster.addresses.indexOf(address)]
    return this.#browser.visit(`http://${http}/${place}`, options)
  }

  leave(page: Page): Promise<void> {
    return this.#browser.leave(page)
  }

  /** Errors reported by the browser. See `Chromium.errors`. */
  get errors(): readonly string[] {
    return this.#browser.errors
  }

  async close(): Promise<void> {
    await this.#browser.close()
    await this.db.close()
    await this.cluster.stop()
  }
}
