import type { Launch } from '../../support/cluster.ts'
import { addressOf, namespacePrefix, runIpBatch, runTc, type Star } from './namespaces.ts'
import { CLIENTS, type Condition, type ConditionName, Network, type Party, type PathChange } from './network.ts'

/**
 * A test network built from Linux network namespaces: one for each node, and one shared by all clients. When a path is
 * cut, the kernel drops every packet on it.
 */
export class NamespaceNetwork extends Network {
  readonly addresses: readonly string[]
  readonly can: ReadonlySet<ConditionName> = new Set<ConditionName>(['cut', 'refused', 'slow'])
  readonly #star: Star
  /** The routing rules in force, by path. */
  readonly #rules = new Map<string, { readonly preference: number; readonly kind: string }>()
  #nextPreference = 100
  /**
   * For each receiver, the senders whose traffic should be slow. We cannot throttle by sender, so a single slow sender
   * slows down all traffic to that receiver.
   */
  readonly #slowFrom = new Map<Party, Set<Party>>()

  /** The namespaces in `star` must already exist, and this process must be running in the clients' namespace. */
  constructor(star: Star) {
    super()
    this.#star = star
    this.addresses = star.nodes.map(addressOf)
  }

  launch(address: string): Launch {
    return { prefix: namespacePrefix(this.#namespaceOf(address).name), options: [] }
  }

  started(): void {
    // Nothing to do: this network recognizes a node's connections by IP address, not by process id.
  }

  async close(): Promise<void> {
    // Nothing to do: the process that created the namespaces also removes them.
  }

  protected apply(changes: readonly PathChange[]): void {
    const lines = changes.flatMap((change) => this.#ruleLines(change))
    if (lines.length > 0) runIpBatch(this.#star.hub, lines)
    for (const { from, to, condition } of changes) this.#throttle(from, to, condition)
  }

  /** Does nothing. This network has no proxies that could reset connections, so connections survive a partition. */
  protected reset(): void {}

  #ruleLines({ from, to, condition }: PathChange): string[] {
    const key = `${from} ${to}`
    const old = this.#rules.get(key)
    const kind = condition.type === 'cut' ? 'blackhole' : condition.type === 'refused' ? 'unreachable' : undefined
    if (old?.kind === kind) return []
    const lines = old === undefined ? [] : [`rule del pref ${old.preference}`]
    this.#rules.delete(key)
    if (kind !== undefined) {
      const preference = this.#nextPreference++
      this.#rules.set(key, { preference, kind })
      lines.push(
        `rule add pref ${preference} from ${this.#namespaceOf(from).ip} to ${this.#namespaceOf(to).ip} ${kind}`,
      )
    }
    return lines
  }

  #throttle(from: Party, to: Party, condition: Condition): void {
    const slow = this.#slowFrom.get(to) ?? new Set()
    this.#slowFrom.set(to, slow)
    const wasSlow = slow.size > 0
    if (condition.type === 'slow') slow.add(from)
    else slow.delete(from)
    if (wasSlow === slow.size > 0) return
    const wire = ['dev', this.#namespaceOf(to).wire, 'root']
    if (condition.type !== 'slow') runTc(this.#star.hub, ['qdisc', 'del', ...wire])
    else {
      // Keep the queue short, so that excess packets are dropped.
      const rate = `${Math.ceil(condition.bytesPerSecond * 8)}bit`
      runTc(this.#star.hub, ['qdisc', 'add', ...wire, 'tbf', 'rate', rate, 'burst', '4kb', 'latency', '200ms'])
    }
  }

  #namespaceOf(party: Party) {
    const place = party === CLIENTS ? this.#star.clients : this.#star.nodes.find((node) => addressOf(node) === party)
    if (place === undefined) throw new Error(`${party} has no namespace`)
    return place
  }
}
