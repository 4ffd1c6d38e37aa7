import { type ChildProcess, fork } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { between } from '../harness/network/network.ts'
import { Nodes } from '../harness/network/nodes.ts'
import { ProxyNetwork } from '../harness/network/proxied.ts'
import { clockMs } from '../support/clock.ts'
import type { LockEvent } from '../support/lock-holder.ts'
import { waitFor } from '../support/wait.ts'

const HOLDER = fileURLToPath(new URL('../../dist/test/support/lock-holder.js', import.meta.url))
const TTL_MS = 2_000

interface HolderEvent extends LockEvent {
  readonly holder: string
}

/** A set of processes that compete for the same lock. Each can be partitioned from the cluster individually. */
class Holders {
  readonly #network: ProxyNetwork
  readonly #processes = new Map<string, ChildProcess>()
  /** The output of all holders, in arrival order. */
  readonly news: HolderEvent[] = []

  constructor(network: ProxyNetwork) {
    this.#network = network
  }

  start(holder: string): void {
    const process = fork(HOLDER, ['report', String(TTL_MS), ...this.#network.addresses], { execArgv: [] })
    this.#network.started(holder, process.pid ?? 0)
    process.on('message', (news: LockEvent) => this.news.push({ holder, ...news }))
    this.#processes.set(holder, process)
  }

  signal(holder: string, signal: NodeJS.Signals): void {
    this.#processes.get(holder)?.kill(signal)
  }

  /** Waits until the lock passes to another process. `before` is the name of the previous holder. */
  async next(before: string): Promise<HolderEvent> {
    return waitFor('the next holder', () => {
      const begun = this.news.filter(({ what }) => what === 'begin').at(-1)
      return begun !== undefined && begun.holder !== before && begun
    })
  }

  /** Waits until the holder knows that it has lost the lock. */
  lost({ holder, token }: HolderEvent): Promise<HolderEvent> {
    const isIt = (news: HolderEvent) => news.what === 'lost' && news.token === token
    return waitFor(`${holder} to notice`, () => this.news.find(isIt))
  }

  /**
   * Returns the events that violate mutual exclusion: a process still acted as the holder after its successor had
   * acquired the lock.
   */
  overlaps(): readonly HolderEvent[] {
    let highest = 0
    return [...this.news]
      .sort((a, b) => a.atMs - b.atMs)
      .filter(({ token, what }) => {
        highest = Math.max(highest, token)
        return what !== 'lost' && token < highest
      })
  }

  stop(): void {
    for (const process of this.#processes.values()) process.kill('SIGKILL')
  }
}

describe('a lock shared by several processes', () => {
  let network: ProxyNetwork
  let cluster: Nodes
  let holders: Holders

  beforeEach(async () => {
    network = await ProxyNetwork.open(3)
    cluster = new Nodes(network, [])
    for (const address of cluster.addresses) cluster.start(address)
    holders = new Holders(network)
    for (const holder of ['a', 'b', 'c', 'd']) holders.start(holder)
  })
  afterEach(async () => {
    holders.stop()
    await cluster.stop()
    await network.close()
  })

  it('has one holder at a time when holders are killed, paused and partitioned', async () => {
    const first = await holders.next('')
    // While the holder writes, the other processes wait for the lock.
    await waitFor('writes', () => holders.news.length > 200)

    const killedAtMs = clockMs()
    holders.signal(first.holder, 'SIGKILL')
    const second = await holders.next(first.holder)
    expect(second.atMs - killedAtMs).toBeLessThan(TTL_MS + 1_000)

    const stoppedAtMs = clockMs()
    holders.signal(second.holder, 'SIGSTOP')
    const third = await holders.next(second.holder)
    expect(third.atMs - stoppedAtMs).toBeLessThan(TTL_MS + 1_000)
    holders.signal(second.holder, 'SIGCONT')
    await holders.lost(second)

    const cutAtMs = clockMs()
    const mend = network.impose(between([third.holder], network.addresses), { type: 'cut' })
    const fourth = await holders.next(third.holder)
    expect(fourth.atMs - cutAtMs).toBeLessThan(TTL_MS + 1_000)
    // The partitioned holder cannot reach the cluster, so it relies on its own clock to detect that the lock has
    // expired.
    await holders.lost(third)
    mend()

    const tokens = [first, second, third, fourth].map(({ token }) => token)
    expect(tokens).toEqual([...new Set(tokens)].sort((a, b) => a - b))
    // The second and third holders have recovered by now, so one of them must get the lock next.
    holders.signal(fourth.holder, 'SIGKILL')
    const fifth = await holders.next(fourth.holder)
    expect([second.holder, third.holder]).toContain(fifth.holder)
    expect(holders.overlaps()).toEqual([])
    expect(cluster.strays).toEqual([])
  })
})
