import { administer } from '../../client/admin.ts'
import { serveEtcd } from '../../client/frontends/etcd/server.ts'
import { createApp } from '../../client/frontends/http/app.ts'
import { startServer } from '../../client/server.ts'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { checkResponses } from './openapi.ts'
import { connect } from './patience.ts'

const SILENT = { info: () => {}, warn: () => {}, error: () => {} }

/** Starts a node in this process, with the HTTP and etcd APIs enabled. Also connects a client to the node. */
export async function startWithFrontends(settings: { readonly historyTime?: string } = {}, connectionsMax = 99) {
  const [address = '', etcdAddress = ''] = await freeAddresses(2)
  const server = await startServer({ myIp: address, nodeIps: [address], memory: true, logLevel: 'silent', ...settings })
  const db = await connect(address)
  const options = { address: etcdAddress, servers: [address], tls: null, origins: [], connectionsMax, version: '1' }
  const leaderlessMs = new Int32Array(1)
  const etcdWarnings: object[] = []
  const log = { ...SILENT, warn: (fields: object) => etcdWarnings.push(fields) }
  const closeEtcd = await serveEtcd({ ...options, leaderlessMs }, log, null)
  const http = await createApp(options, SILENT)
  await checkResponses(http)
  return {
    address,
    etcdAddress,
    etcdWarnings,
    /** Lets a test make the node appear leaderless to the etcd frontend. See `ServingOptions`. */
    leaderlessMs,
    db,
    http,
    admin: administer({ servers: address }),
    /** Calls etcd's JSON API, and returns the body of the response. */
    async etcd(path: string, request: object, token = ''): Promise<unknown> {
      const headers = { connection: 'close', ...(token !== '' && { authorization: token }) }
      const body = JSON.stringify(request)
      return (await fetch(`http://${etcdAddress}/v3/${path}`, { method: 'POST', headers, body })).json()
    },
    async stop(): Promise<void> {
      await Promise.all([db.close(), http.close(), closeEtcd()])
      await server.stop()
    },
  }
}

export type NodeWithFrontends = Awaited<ReturnType<typeof startWithFrontends>>

/** Encodes a key or value for etcd's JSON API. */
export function base64(text: string): string {
  return Buffer.from(text).toString('base64')
}
