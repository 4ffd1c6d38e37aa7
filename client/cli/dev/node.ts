import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { inspect } from 'node:util'
import { startEmbedded } from '../../../node/server/embedded.ts'
import { describeListenError } from '../../../proto/util/listen-error.ts'
import { ADMIN_TOKEN_FILE } from '../../../proto/util/secret.ts'
import { credentialsOf } from '../../access.ts'
import type { ClusterAccess } from '../../admin/fetch-status.ts'
import { invalid } from '../../arguments.ts'
import { VARIABLES, variable } from '../../environment.ts'
import { DecreeError } from '../../errors.ts'
import { startError } from '../../in-process/start-error.ts'
import { probe } from '../probe.ts'
import type { Streams } from '../shared-options.ts'
import { parseCount } from '../usage.ts'
import { printCalls } from './calls.ts'
import { DIRECTORY, type Versions } from './project.ts'

const HOST = '127.0.0.1'
const NODE_PORT = '50051'
const PORTS_TRIED = 20
const PORT_MAX = 65_535

/** Starts a node in this process, which it therefore cannot outlive. `failed` is aborted if the node has to stop. */
export async function startDevNode(
  { port = NODE_PORT, http = '8080', verbose = false },
  versions: Versions,
  isDeploying: () => boolean,
  streams: Streams,
): Promise<{ readonly access: ClusterAccess; readonly failed: AbortSignal; stop(): Promise<void> }> {
  const { stdout, stderr } = streams
  const address = await findAddress(parseCount(port, '--port', PORT_MAX))
  const web = await findAddress(parseCount(http, '--http', PORT_MAX), address)
  const dataDir = join(DIRECTORY, 'data')
  const print = (fields: object, message: string) => stderr.write(`node: ${message} ${inspect(fields)}\n`)
  const info = verbose ? print : () => {}
  const log = { debug: () => {}, info, warn: info, error: print }
  try {
    mkdirSync(DIRECTORY, { recursive: true })
    writeFileSync(join(DIRECTORY, '.gitignore'), '*\n')
    const settings = { myIp: address, nodeIps: address, dataDir, http: web }
    const { ended, stop } = await startEmbedded(settings, { log, isDeploying, onCall: printCalls(versions, streams) })
    const failure = new AbortController()
    void ended.then(() => failure.abort(new DecreeError('internal', 'the local node has stopped')))
    // This token stays valid if the developer turns on access control.
    const token = readFileSync(join(dataDir, ADMIN_TOKEN_FILE), 'utf8').trim()
    stdout.write(`A node is running at ${address}, with its data in ${DIRECTORY}.\nWeb console: http://${web}\n`)
    if (address !== `${HOST}:${port}`) stderr.write(`warning: another process is using the port ${port}\n`)
    const target = variable('serverIp') ?? HOST
    if (![target, `${target}:${NODE_PORT}`].includes(address))
      stderr.write(`warning: to reach this node, your application needs ${VARIABLES.serverIp}=${address}\n`)
    return { access: { servers: [address], credentials: credentialsOf({ token }) }, failed: failure.signal, stop }
  } catch (error) {
    throw startError(error)
  }
}

async function findAddress(first: number, taken?: string): Promise<string> {
  const last = Math.min(first + PORTS_TRIED - 1, PORT_MAX)
  for (let port = first; port <= last; port += 1) {
    const address = `${HOST}:${port}`
    if (address === taken) continue
    const error = await probe(address)
    if (error === null) return address
    if (error.code !== 'EADDRINUSE') throw invalid(describeListenError(address, error))
  }
  throw invalid(`the ports ${first} to ${last} are in use; choose others with --port and --http`)
}
