import { resolve } from 'node:path'
import { Option } from 'commander'
import { modulesOf } from '../../admin/modules/transports.ts'
import { INT_TYPES } from '../modules/typescript.ts'
import { clusterOf, type Define, explicitTimeoutOf, type SharedOptions, type Streams } from '../shared-options.ts'
import { finishOnSignal } from '../signals.ts'
import { UsageError } from '../usage.ts'
import { Project, type ProjectOptions, type Versions } from './project.ts'
import { savedFiles } from './saves.ts'

interface DevOptions extends SharedOptions, Pick<ProjectOptions, 'out' | 'int'> {
  readonly port?: string
  readonly http?: string
  readonly allowBreaking?: boolean
}

export function addDevCommand(define: Define, streams: Streams): void {
  const description =
    'deploys modules (files or directories) and writes their clients on each save; starts a node unless --server-ip is given'
  define<DevOptions>('dev <files...>', description, async (given, args) => {
    const files = [...new Map(args.map((file) => [resolve(file), file])).values()]
    if (given.serverIp !== undefined && (given.port ?? given.http) !== undefined)
      throw new UsageError('--port and --http configure the local node, so they cannot be used with --server-ip.')
    if (files.length > 1 && given.out?.includes('{name}') === false)
      throw new UsageError(`several modules would be written to ${given.out}; use {name} in --out.`)
    await finishOnSignal((stop) => develop(files, given, streams, stop))
    return 0
  })
    .option('--port <port>', 'the port of the local node, or the next free one (default: 50051)')
    .option('--http <port>', 'the port of the web console, or the next free one (default: 8080)')
    .option('--allow-breaking', 'with --server-ip: accept signatures that could break other callers')
    .option('--out <file>', "write the client to this file; {name} stands for the module's name")
    .addOption(
      new Option('--int <type>', 'type ints as numbers or bigints, as in the types command').choices(INT_TYPES),
    )
}

async function develop(files: readonly string[], given: DevOptions, streams: Streams, stop: AbortSignal) {
  const timeoutMs = explicitTimeoutOf(given)
  const versions: Versions = new Map()
  // Only the flag selects a cluster, because the environment may point to production.
  const isLocal = given.serverIp === undefined
  const unseen = new Set(files)
  const isDeploying = () => unseen.size > 0
  const node = isLocal
    ? await (await import('./node.ts')).startDevNode(given, versions, isDeploying, streams)
    : undefined
  const signal = node === undefined ? stop : AbortSignal.any([stop, node.failed])
  try {
    const access = node?.access ?? clusterOf(given)
    if (!isLocal) streams.stdout.write(`Every save is deployed to ${access.servers.join(', ')}.\n`)
    const options = { ...given, files, isLocal, waiting: { timeoutMs, signal } }
    const project = new Project(modulesOf({ ...access, signal }), versions, options, streams)
    for await (const file of savedFiles(files, () => project.generatedPaths, signal)) {
      if (files.includes(file)) await project.update(file)
      else project.restore(file)
      unseen.delete(file)
    }
    node?.failed.throwIfAborted()
  } finally {
    await node?.stop()
  }
}
