import { Etcd3 } from 'etcd3'
import type { DriverOptions } from '../callers/driver.ts'
import { EtcdCallers, type EtcdChannel } from './etcd-callers.ts'

/** Opens a driver that uses `etcd3`, a popular etcd client for Node.js. */
export async function openEtcd3({ addresses: [address = ''], keys }: DriverOptions): Promise<EtcdCallers> {
  const client = new Etcd3({ hosts: `http://${address}` })
  const channel: EtcdChannel = {
    async range(key, end) {
      const to = end === undefined ? {} : { range_end: Buffer.from(end) }
      const { header, kvs } = await client.kv.range({ key: Buffer.from(key), ...to })
      const entries = kvs.map(({ key, value, mod_revision }) => {
        return { key: key.toString(), value: value.toString(), modRevision: Number(mod_revision) }
      })
      return { revision: Number(header.revision), succeeded: true, entries }
    },

    async put(key, value, prevKv) {
      const response = await client.kv.put({ key: Buffer.from(key), value: Buffer.from(value), prev_kv: prevKv })
      return { revision: Number(response.header.revision), previous: response.prev_kv?.value.toString() }
    },

    async transact(writes) {
      const { header, succeeded } = await client.kv.txn({
        compare: writes.map(({ key, modRevision }) => {
          return { target: 'Mod', result: 'Equal', key: Buffer.from(key), mod_revision: modRevision }
        }),
        success: writes.map(({ key, value }) => ({
          request_put: { key: Buffer.from(key), value: Buffer.from(value) },
        })),
      })
      return { revision: Number(header.revision), succeeded, entries: [] }
    },
  }
  return new EtcdCallers(channel, keys)
}
