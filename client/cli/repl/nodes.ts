import { setTimeout as pause } from 'node:timers/promises'
import { fetchClusterStatus } from '../../admin/fetch-status.ts'
import { changeMembers } from '../../admin/members.ts'
import { type LocalServer, type LocalServers, START_MS_MAX } from '../local-servers.ts'
import { parseCount } from '../usage.ts'

const POLL_MS = 100

/**
 * Implements the REPL commands `.kill` and `.start`. Each method takes the node number that the user typed. It returns
 * the message to print, or throws if the command fails.
 */
export class NodeCommands {
  readonly #cluster: LocalServers
  readonly #servers: readonly LocalServer[]

  constructor(cluster: LocalServers, servers: readonly LocalServer[]) {
    this.#cluster = cluster
    this.#servers = servers
  }

  async kill(number: string): Promise<string> {
    const { server, name } = this.#find(number, '.kill')
    if (!this.#cluster.isRunning(server)) return `${name} is not running`
    if (server.dataDirectory === null && this.#running < this.#servers.length) {
      throw new Error('with --memory, killing a second node would destroy the cluster')
    }
    await this.#cluster.kill(server)
    const web = server.http === null ? '' : '\nthe web console is unavailable until this node starts again'
    return `killed ${name}; ${this.#summary}${web}`
  }

  async start(number: string, signal: AbortSignal | undefined): Promise<string> {
    const { server, name } = this.#find(number, '.start')
    if (this.#cluster.isRunning(server)) return `${name} is already running`
    const { address } = server
    const access = { servers: this.#servers.map((each) => each.address), credentials: this.#cluster.credentials }
    // An in-memory node loses its data and its id when it restarts, so it must rejoin the cluster as a new member.
    // Ctrl-C is ignored until the node has rejoined.
    const isNew = server.dataDirectory === null
    const deadlineMs = performance.now() + START_MS_MAX
    this.#cluster.start(server, this.#servers)
    while (!(await fetchClusterStatus(access)).some((each) => each.address === address && each.reached)) {
      if (!this.#cluster.isRunning(server) || performance.now() > deadlineMs) {
        throw new Error(`${name} did not start:\n${this.#cluster.recentOutput(server)}`)
      }
      if (signal?.aborted && !isNew) return `${name} is still starting`
      await pause(POLL_MS)
    }
    if (isNew) await changeMembers(access, { type: 'replace', old: address, address })
    return `started ${name}; ${this.#summary}`
  }

  #find(text: string, command: string): { readonly server: LocalServer; readonly name: string } {
    const number = parseCount(text.replace(/;$/, ''), command, this.#servers.length)
    const server = this.#servers[number - 1] as LocalServer
    return { server, name: `node ${number} (${server.address})` }
  }

  get #running(): number {
    return this.#servers.filter((server) => this.#cluster.isRunning(server)).length
  }

  get #summary(): string {
    const hasMajority = 2 * this.#running > this.#servers.length
    return `${this.#running} of ${this.#servers.length} running${hasMajority ? '' : ', which is not a majority'}`
  }
}
