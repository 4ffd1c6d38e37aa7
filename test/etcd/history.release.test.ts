import { noop } from 'cockatiel'
import { Etcd3, type IRangeResponse } from 'etcd3'
import { expect, test } from 'vitest'
import type { EndEvent, Event, MicroOperation } from '../check/event.ts'
import { historyOf } from '../check/history.ts'
import type { Json } from '../check/json.ts'
import { judge } from '../check/judge.ts'
import { startEtcdCluster } from '../support/etcd-cluster.ts'
import { Random } from '../support/random.ts'
import { rounds } from '../support/rounds.ts'
import { waitFor } from '../support/wait.ts'

const REGISTERS = ['register 1', 'register 2']
const LISTS = ['list 1', 'list 2', 'list 3']
const CLIENTS = 6
const KILLS = rounds(4, 2)
/** The number of operations that must commit between one injected fault and the next. */
const COMMITS_BETWEEN_FAULTS = 200
const CALL_MS_MAX = 2_000

/**
 * An operation and the function that runs it. `run` resolves with the observed values, or with null if the operation
 * had no effect.
 */
interface Step {
  readonly ops: readonly MicroOperation[]
  readonly run: () => Promise<{ readonly ops: readonly MicroOperation[]; readonly revision: number } | null>
}

test('operations through the etcd API are strictly serializable while nodes are killed', async () => {
  const random = new Random(1)
  const { nodes, addresses } = await startEtcdCluster()
  const events: (Event | EndEvent)[] = []
  let committed = 0
  let isOver = false

  /** Runs an operation and records it in the history. Returns false if its outcome is unknown. */
  const perform = async (process: string, { ops, run }: Step): Promise<boolean> => {
    events.push({ process, type: 'invoke', ops })
    try {
      const done = await run()
      if (done !== null) committed += 1
      events.push({ process, type: done === null ? 'fail' : 'ok', ...done })
      return true
    } catch (error) {
      events.push({ process, type: 'info', code: String(error) })
      return false
    }
  }
  const runClient = async (index: number): Promise<void> => {
    const own = random.stream(`client ${index}`)
    for (let life = 0; !isOver; life += 1) {
      const etcd = clientOf([own.pick(addresses)])
      const draw = stepsOf(etcd, own, `${index}/${life}`)
      // Switch to a new process name after an unknown outcome. The checker treats that operation as pending forever,
      // and allows only one pending operation per process.
      while (!isOver && (await perform(`${index}/${life}`, await draw())));
      etcd.close()
    }
  }
  const progress = () => {
    const enough = committed + COMMITS_BETWEEN_FAULTS
    return waitFor('operations', () => committed >= enough)
  }

  try {
    const clients = Array.from({ length: CLIENTS }, (_, index) => runClient(index))
    for (let kill = 0; kill < KILLS; kill += 1) {
      const address = random.pick(nodes.addresses)
      await progress()
      await nodes.kill(address)
      await progress()
      nodes.start(address)
    }
    await progress()
    isOver = true
    await Promise.all(clients)
    const etcd = clientOf(addresses)
    const reads = await waitFor('the final state', () => etcd.getAll().strings())
    etcd.close()
    events.push({ type: 'end', reads: Object.fromEntries(Object.entries(reads).map(([k, v]) => [k, JSON.parse(v)])) })
  } finally {
    isOver = true
    await nodes.stop()
  }
  const verdict = judge(historyOf(events))
  expect(verdict).toMatchObject({ valid: true, findings: [] })
  expect(verdict.counted.committed).toBeGreaterThan(2 * KILLS * COMMITS_BETWEEN_FAULTS)
})

function clientOf(addresses: readonly string[]): Etcd3 {
  return new Etcd3({
    hosts: addresses.map((address) => `http://${address}`),
    defaultCallOptions: () => ({ deadline: Date.now() + CALL_MS_MAX }),
    // Disable retries. By default, the client retries writes with an unknown outcome, which could apply them twice.
    faultHandling: { global: noop },
  })
}

/**
 * Returns a generator of random operations. Written values include `name`, which makes them unique across generators.
 */
function stepsOf(etcd: Etcd3, random: Random, name: string): () => Promise<Step> {
  let count = 0
  const known = new Map<string, Json>()
  const read = (keys: readonly string[]): Step => ({
    ops: keys.map((key) => ['r', key, null]),
    run: async () => {
      const { header, responses } = await etcd
        .if('none', 'Version', '==', 0)
        .then(...keys.map((key) => etcd.get(key)))
        .commit()
      const values = responses.map(({ response_range: found }) => valueIn(found))
      keys.forEach((key, index) => {
        known.set(key, values[index] ?? null)
      })
      return { revision: Number(header.revision), ops: keys.map((key, index) => ['r', key, values[index] ?? null]) }
    },
  })
  const write = (key: string, value: string): Step => {
    const ops: readonly MicroOperation[] = [['w', key, value]]
    return {
      ops,
      run: async () => {
        const { header } = await etcd.put(key).value(JSON.stringify(value))
        return { revision: Number(header.revision), ops }
      },
    }
  }
  const swap = (key: string, to: string): Step => {
    const from = known.get(key) ?? null
    return {
      ops: [['cas', key, [from, to]]],
      run: async () => {
        const condition =
          from === null ? etcd.if(key, 'Create', '==', 0) : etcd.if(key, 'Value', '==', JSON.stringify(from))
        const { header, succeeded } = await condition.then(etcd.put(key).value(JSON.stringify(to))).commit()
        return { revision: Number(header.revision), ops: [['cas', key, [from, to], succeeded]] }
      },
    }
  }
  /** Appends to the list at `key`, and reads the list at `other` in the same transaction. */
  const append = async (key: string, other: string, element: string): Promise<Step> => {
    const before = await etcd
      .get(key)
      .exec()
      .catch(() => null)
    const elements = (before && valueIn(before)) ?? []
    return {
      ops: [
        ['append', key, element],
        ['r', other, null],
      ],
      run: async () => {
        const { header, succeeded, responses } = await etcd
          .if(key, 'Mod', '==', Number(before?.kvs[0]?.mod_revision ?? 0))
          .then(etcd.put(key).value(JSON.stringify([...(elements as readonly Json[]), element])), etcd.get(other))
          .commit()
        if (!succeeded) return null
        const found = valueIn(responses[1]?.response_range)
        return {
          revision: Number(header.revision),
          ops: [
            ['append', key, element],
            ['r', other, found],
          ],
        }
      },
    }
  }
  return async () => {
    count += 1
    const value = `${name}/${count}`
    const register = random.pick(REGISTERS)
    const [list, other] = random.chance(0.5) ? LISTS : LISTS.toReversed()
    switch (random.below(5)) {
      case 0:
        return read(REGISTERS)
      case 1:
        return read(LISTS)
      case 2:
        return write(register, value)
      case 3:
        return swap(register, value)
      default:
        return append(list ?? '', other ?? '', value)
    }
  }
}

function valueIn(found: Pick<IRangeResponse, 'kvs'> | undefined): Json {
  const entry = found?.kvs[0]
  return entry === undefined ? null : JSON.parse(entry.value.toString())
}
