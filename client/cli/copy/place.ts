import { existsSync } from 'node:fs'
import type { ChannelCredentials } from '@grpc/grpc-js'
import { BackupPiece } from '../../../proto/gen/decree/v1/store.ts'
import { type CopyTarget, type DataSource, openCluster } from '../../admin/backup/copy-target.ts'
import { retryRestoreRequest } from '../../admin/backup/restore.ts'
import { checkAdminResponse } from '../../admin/leader-client.ts'
import { addressesIn } from '../shared-options.ts'
import { UsageError } from '../usage.ts'

/** Like `openCopyTarget`, but also accepts an etcd URL. */
export async function openSource(
  text: string,
  credentials: ChannelCredentials,
  patienceMs: number,
): Promise<DataSource> {
  const kind = kindOf(text)
  // Reject a missing source directory here, because `openCopyTarget` would create an empty one.
  if (kind === 'directory' && !existsSync(text)) throw new UsageError(`copy: there is no directory ${text}.`)
  if (kind !== 'etcd') return openCopyTarget(text, credentials, patienceMs)
  const { openEtcd } = await import('./etcd/source.ts')
  return openEtcd(text, patienceMs)
}

/**
 * Opens a store specified as `host:port` node addresses, a PostgreSQL URL, or an `openLocal` data directory.
 * `credentials` are used only for node addresses. Throws a DecreeError or a UsageError.
 */
export async function openCopyTarget(
  text: string,
  credentials: ChannelCredentials,
  patienceMs: number,
): Promise<CopyTarget> {
  switch (kindOf(text)) {
    case 'etcd':
      throw new UsageError('copy reads from etcd, and does not write to it.')
    case 'postgres':
      return openPostgres(text, patienceMs)
    case 'directory':
      return openDirectory(text)
    case 'nodes': {
      const servers = addressesIn([text], 'copy')
      if (servers.length > 0) return openCluster({ servers, credentials }, patienceMs, text)
      throw new UsageError('copy requires a source and a target: node addresses, database URLs or directories.')
    }
  }
}

/**
 * Determines whether `text` is an etcd URL, a PostgreSQL URL, a directory or a list of node addresses. A directory path
 * must contain a slash or start with a dot. Throws a UsageError for an unsupported URL scheme.
 */
function kindOf(text: string): 'etcd' | 'postgres' | 'directory' | 'nodes' {
  if (/^etcds?:/.test(text)) return 'etcd'
  if (/^postgres(ql)?:/.test(text)) return 'postgres'
  const [url] = /^\w+:\/\//.exec(text) ?? []
  if (url !== undefined) throw new UsageError(`copy takes etcd://, etcds:// and postgres://, but not ${url}.`)
  return /^\.|[/\\]/.test(text) ? 'directory' : 'nodes'
}

export async function openDirectory(path: string): Promise<CopyTarget> {
  // Import `local-data.ts` lazily, so that other commands do not have to load the server's code.
  const { openLocalData } = await import('../../in-process/local-data.ts')
  const data = await openLocalData(path)
  return {
    name: path,
    read: () => data.backup(),
    write: (request) => data.restore(request),
    close: () => data.close(),
  }
}

async function openPostgres(url: string, patienceMs: number): Promise<CopyTarget> {
  const { openEngine } = await import('../../in-process/postgres-engine.ts')
  const engine = await openEngine({ url, connectMs: patienceMs })
  const { protocol, host, pathname } = new URL(url)
  return {
    name: `${protocol}//${host}${pathname}`,
    read: async function* () {
      for await (const chunk of engine.backup()) yield BackupPiece.decode(chunk)
    },
    write: (request) => retryRestoreRequest(async () => checkAdminResponse(await engine.restore(request)), patienceMs),
    isPostgres: async () => true,
    close: () => engine.stop(),
  }
}
