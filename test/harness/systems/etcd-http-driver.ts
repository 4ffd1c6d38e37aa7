import { setTimeout as sleep } from 'node:timers/promises'
import type { DriverOptions } from '../callers/driver.ts'
import { type EtcdAnswer, EtcdCallers, type EtcdChannel } from './etcd-callers.ts'

/**
 * The request timeout, in ms. A request that times out is retried on a new connection. A long timeout would exaggerate
 * outages, because etcd holds requests while it has no leader, and TCP's retransmission delays grow to seconds.
 */
const REQUEST_MS_MAX = 300
/** Pause in ms after a rejected request, to avoid a tight loop. */
const PAUSE_MS = 5

/** The response of etcd's HTTP gateway to a `range`, `put` or `txn` request. False and empty fields are omitted. */
interface Answer {
  readonly header: { readonly revision: string }
  readonly succeeded?: boolean
  readonly kvs?: readonly KeyValue[]
  readonly prev_kv?: KeyValue
}

interface KeyValue {
  readonly key: string
  readonly value: string
  readonly mod_revision: string
}

/** Uses etcd's HTTP gateway (JSON with bytes in base64). Fails over to the next server after an error. */
export async function openEtcdHttp({ addresses, keys }: DriverOptions): Promise<EtcdCallers> {
  /** Index of the server in use. */
  let serverIndex = 0
  const post = async (method: string, body: object): Promise<EtcdAnswer> => {
    try {
      const response = await fetch(`http://${addresses[serverIndex] ?? ''}/v3/kv/${method}`, {
        method: 'POST',
        body: JSON.stringify(body),
        signal: AbortSignal.timeout(REQUEST_MS_MAX),
      })
      if (!response.ok) throw new Error(`etcd answered ${response.status}`)
      const { header, succeeded = false, prev_kv, kvs = prev_kv ? [prev_kv] : [] } = (await response.json()) as Answer
      const entries = kvs.map(({ key, value, mod_revision }) => {
        return { key: decode(key), value: decode(value), modRevision: Number(mod_revision) }
      })
      return { revision: Number(header.revision), succeeded, entries }
    } catch (error) {
      serverIndex = (serverIndex + 1) % addresses.length
      await sleep(PAUSE_MS)
      throw error
    }
  }
  const channel: EtcdChannel = {
    /** Reads a key or a key range. The read is linearizable, which is etcd's default. */
    range: (key, end) => post('range', { key: encode(key), ...(end !== undefined && { range_end: encode(end) }) }),
    put: async (key, value, prevKv) => {
      const { revision, entries } = await post('put', { key: encode(key), value: encode(value), prev_kv: prevKv })
      return { revision, previous: entries[0]?.value }
    },
    transact: (writes) => {
      return post('txn', {
        compare: writes.map(({ key, modRevision }) => {
          return { target: 'MOD', result: 'EQUAL', key: encode(key), mod_revision: modRevision }
        }),
        success: writes.map(({ key, value }) => ({ requestPut: { key: encode(key), value: encode(value) } })),
      })
    },
  }
  return new EtcdCallers(channel, keys)
}

function encode(text: string): string {
  return Buffer.from(text).toString('base64')
}

function decode(text: string): string {
  return Buffer.from(text, 'base64').toString()
}
