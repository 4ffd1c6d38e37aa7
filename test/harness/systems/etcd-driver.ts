import { prefixUpperBound } from '../../../node/shared/sorted-keys.ts'
import {
  Compare,
  Compare_CompareTarget,
  PutRequest,
  PutResponse,
  RangeRequest,
  RangeResponse,
  TxnRequest,
  TxnResponse,
  WatchCreateRequest,
  WatchRequest,
  WatchResponse,
} from '../../../proto/gen/etcd.ts'
import { encoded } from '../../../proto/wire/encode.ts'
import type { DriverOptions } from '../callers/driver.ts'
import { EtcdCallers, type EtcdChannel } from './etcd-callers.ts'
import { GrpcConnection } from './grpc-connection.ts'

const WATCH = '/etcdserverpb.Watch/Watch'
const RANGE = '/etcdserverpb.KV/Range'
const PUT_METHOD = '/etcdserverpb.KV/Put'
const TRANSACTION = '/etcdserverpb.KV/Txn'
/** The number of connections. They are used in round-robin order. */
const CONNECTIONS = 4

/** Request templates with default values. Each request overrides a few fields. */
const GET = RangeRequest.fromJSON({})
const PUT = PutRequest.fromJSON({})
const CREATE_WATCH = WatchCreateRequest.fromJSON({})
const COMPARE_MOD_REVISION = { ...Compare.fromJSON({}), target: Compare_CompareTarget.MOD }

/**
 * Opens a driver that calls etcd's gRPC API. The driver uses a minimal client instead of etcd's official Go client, so
 * that the benchmark can run without Go installed.
 */
export async function openEtcd({ addresses: [address = ''], keys }: DriverOptions): Promise<EtcdCallers> {
  const connections = await Promise.all(Array.from({ length: CONNECTIONS }, () => GrpcConnection.open(address)))
  let turn = 0
  const next = (): GrpcConnection => {
    turn = (turn + 1) % CONNECTIONS
    return connections[turn] as GrpcConnection
  }
  const channel: EtcdChannel = {
    async range(key, end = '') {
      const request = encoded(RangeRequest, { ...GET, key: Buffer.from(key), rangeEnd: Buffer.from(end) })
      const { header, kvs } = RangeResponse.decode(await next().call(RANGE, request))
      const entries = kvs.map(({ key, value, modRevision }) => {
        return { key: key.toString(), value: value.toString(), modRevision: Number(modRevision) }
      })
      return { revision: Number(header?.revision), succeeded: true, entries }
    },

    async put(key, value, prevKv) {
      const request = encoded(PutRequest, { ...PUT, key: Buffer.from(key), value: Buffer.from(value), prevKv })
      const response = PutResponse.decode(await next().call(PUT_METHOD, request))
      return { revision: Number(response.header?.revision), previous: response.prevKv?.value.toString() }
    },

    async transact(writes) {
      const compare = writes.map(({ key, modRevision }) => {
        const targetUnion = { $case: 'modRevision', value: BigInt(modRevision) } as const
        return { ...COMPARE_MOD_REVISION, key: Buffer.from(key), targetUnion }
      })
      const success = writes.map(({ key, value }) => {
        const put = { ...PUT, key: Buffer.from(key), value: Buffer.from(value) }
        return { request: { $case: 'requestPut', value: put } as const }
      })
      const request = encoded(TxnRequest, { compare, success, failure: [] })
      const { header, succeeded } = TxnResponse.decode(await next().call(TRANSACTION, request))
      return { revision: Number(header?.revision), succeeded, entries: [] }
    },

    /** Multiplexes all watches over one gRPC stream, which is faster than one stream or connection per watch. */
    async watch(prefix, count, received) {
      const key = Buffer.from(prefix)
      const requests = Array.from({ length: count }, (_, watch) => {
        const value = { ...CREATE_WATCH, key, rangeEnd: prefixUpperBound(key), watchId: BigInt(watch + 1) }
        return encoded(WatchRequest, { requestUnion: { $case: 'createRequest', value } })
      })
      let begun = 0
      await new Promise<void>((haveBegun) => {
        next().stream(WATCH, requests, (message) => {
          const { header, watchId, created, canceled, events } = WatchResponse.decode(message)
          if (canceled) throw new Error(`etcd has cancelled watch ${watchId}.`)
          const revision = events.at(-1)?.kv?.modRevision ?? header?.revision
          received(Number(watchId) - 1, Number(revision), events.length, false)
          if (created && ++begun === count) haveBegun()
        })
      })
    },
  }
  return new EtcdCallers(channel, keys)
}
