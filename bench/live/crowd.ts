import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { request } from 'node:http'
import { connect } from '../../client/index.ts'
import { memoryOf } from '../../node/runtime/process-memory.ts'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { cpuTimeUs } from '../../test/harness/cpu-time.ts'
import { ProcessCluster } from '../../test/support/cluster.ts'
import { waitFor } from '../../test/support/wait.ts'
import type { Stage } from '../stage.ts'

const TIMEOUT_MS = 120_000
const WARM_UP_UPDATES = 10

/** Writes the body of each PUT to all the other requests. */
const BARE_SERVER = `
const clients = []
const { hostname, port } = new URL('http://' + process.argv[1])
require('node:http').createServer(async (request, response) => {
  const body = Buffer.concat(await request.toArray())
  if (request.method !== 'PUT') return clients.push(response), response.write('data: {}\\n\\n')
  for (const client of clients) client.write(body)
  response.end()
}).listen(port, hostname, () => console.log('listening'))`

/** Returns a list of 111 KB as JSON. */
function listOf(edition: number) {
  return Array.from({ length: 1_000 }, (_, id) => ({ done: false, edition, id, title: 'Some text '.repeat(6) + id }))
}

/** Sends each version of a list to many HTTP clients: from a single node, and then from a bare Node.js server. */
export async function crowd(stage: Pick<Stage, 'withCleanup'>, clients: number, updates: number) {
  const [node = '', http = '', bareAddress = ''] = await freeAddresses(3)
  const nodes = new ProcessCluster([node], () => ({ prefix: [], options: ['--http', http] }))
  await stage.withCleanup(Promise.resolve(nodes), () => nodes.stop())
  nodes.start(node)
  const connecting = connect({ servers: node, timeoutMs: TIMEOUT_MS, callTimeoutMs: TIMEOUT_MS })
  const db = await stage.withCleanup(connecting, (opened) => opened.close())
  await waitFor('the HTTP port', () => fetch(`http://${http}/v1/status`).then(Boolean, () => false), TIMEOUT_MS)
  const decree = await measure(nodes.pid(node) ?? 0, http, clients, updates, (n) => db.put('list', listOf(n)))
  await db.close()
  await nodes.stop()

  const server = spawn(process.execPath, ['-e', BARE_SERVER, bareAddress])
  await stage.withCleanup(Promise.resolve(server), async () => void server.kill())
  await once(server.stdout, 'data', { signal: AbortSignal.timeout(TIMEOUT_MS) })
  const bare = await measure(server.pid ?? 0, bareAddress, clients, updates, (n) => {
    const body = `data: ${JSON.stringify({ status: 'committed', value: listOf(n) })}\n\n`
    return fetch(`http://${bareAddress}`, { method: 'PUT', body })
  })
  server.kill()
  return { decree, bare }
}

/** Returns the process's CPU time per update, and its largest growth since before the clients connected. */
async function measure(
  pid: number,
  address: string,
  clients: number,
  updates: number,
  update: (n: number) => Promise<unknown>,
) {
  const ownBytes = () => memoryOf(pid)?.ownBytes ?? Number.NaN
  const cpuMs = () => (cpuTimeUs(pid) ?? Number.NaN) / 1_000
  const emptyBytes = ownBytes()
  let events = 0
  let grownBytes = 0
  let startMs = 0
  const untilReceived = (count: number) => {
    const isReceived = () => {
      grownBytes = Math.max(grownBytes, ownBytes() - emptyBytes)
      return events >= count * clients
    }
    return waitFor(`event ${count}`, isReceived, TIMEOUT_MS)
  }
  for (let n = 0; n < clients; n += 1) {
    const headers = { 'content-type': 'application/json' }
    const sent = request(`http://${address}/v1/live`, { method: 'POST', headers }, (response) => {
      let tail = ''
      response.on('data', (chunk: Buffer) => {
        tail = (tail + chunk.subarray(-3).toString()).slice(-3)
        if (tail === '}\n\n') events += 1
      })
    })
    // The server's exit closes the streams. An earlier failure makes `untilReceived` time out.
    sent.on('error', () => {}).end(JSON.stringify({ program: 'return get "list";' }))
    // Connect in groups, which fit into the listen backlog.
    if (n % 100 !== 0) continue
    const [{ statusCode }] = await once(sent, 'response')
    if (statusCode !== 200) throw new Error(`stream ${n} was rejected with status ${statusCode}`)
  }
  await untilReceived(1)
  for (let n = 0; n < WARM_UP_UPDATES + updates; n += 1) {
    if (n === WARM_UP_UPDATES) startMs = cpuMs()
    await update(n)
    await untilReceived(n + 2)
  }
  return { cpuMs: (cpuMs() - startMs) / updates, grownBytes }
}
