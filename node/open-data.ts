import { reasonOf } from '../proto/util/reason.ts'
import { salvageAdvice } from './backup.ts'
import { isAuditFile } from './server/audit-log.ts'
import type { Extensions } from './server/extensions.ts'
import type { ServerLog } from './server/log.ts'
import { postgresUrlOf, type Settings } from './settings/index.ts'
import {
  type DiskStoreOptions,
  damageIn,
  markDamaged,
  markRedisDataDamaged,
  type OnConversion,
  openDiskStore,
  openMemoryStore,
  openRedisStore,
  openStore,
  redisPlaceOf,
  replaceRedisData,
  type Store,
  StoreError,
  setAside,
  wasReplacedInRedis,
  wasSetAside,
} from './store/index.ts'

/**
 * Opens a server's store. Data that is too damaged to open is treated like a lost disk: with `--join`, the node waits
 * for `whenRebuildable`, sets the files aside, and rejoins the cluster with a new store.
 * Without `--join`, this throws an error that explains how to recover.
 */
export async function openData(
  settings: Settings & Extensions,
  log: ServerLog,
  files: Required<Pick<DiskStoreOptions, 'onSync' | 'onDeleted' | 'descriptors' | 'carryOver'>>,
  whenRebuildable: () => Promise<void>,
): Promise<Store> {
  const { dataDirectory, store, storage } = settings
  // Never replace a custom storage backend, because only the application that supplied it can clear it.
  if (storage !== undefined) return openOrReplace(() => openStore(storage), null, settings, log)
  if (store !== null) {
    const options = { onSync: files.onSync, warn: (message: string) => log.warn({}, message) }
    const replace = () =>
      whenRebuildable()
        .then(() => replaceRedisData(store))
        .then(() => '')
    return openOrReplace(() => openRedisStore(store, options), replace, settings, log)
  }
  if (dataDirectory === null) return openMemoryStore()
  const options = {
    onConversion: logConversion(log),
    ...files,
    warn: (message: string) => log.warn({}, message),
    hasThread: true,
    isExpectedFile: (name: string) => isAuditFile(name, dataDirectory, settings.auditLog),
  }
  const replace = async (): Promise<string> => {
    await whenRebuildable()
    const kept = await setAside(dataDirectory)
    return `; the damaged files ${kept === null ? 'were deleted for lack of space' : `are now in ${kept}`}`
  }
  return openOrReplace(() => openDiskStore(dataDirectory, options), replace, settings, log)
}

/**
 * Opens the store. If the data is damaged, the node starts over with an empty store, provided that `--join` is set and
 * the cluster has other members. If the node cannot start over, throws an error that explains how to recover.
 *
 * `replace` clears the damaged data, and returns a note for the log, e.g. where the old files went. Pass null if the
 * data cannot be cleared.
 */
async function openOrReplace(
  open: () => Promise<Store>,
  replace: (() => Promise<string>) | null,
  settings: Settings & Extensions,
  log: ServerLog,
): Promise<Store> {
  try {
    return await open()
  } catch (error) {
    const damage = damageIn(error)
    if (damage === null) throw error
    if (replace === null || !settings.joins || isAlone(settings)) {
      throw new StoreError('corrupt', withRecoveryAdvice(damage, settings), error)
    }
    log.error({}, damage)
    const more = await replace()
    log.warn({}, `this node joins the cluster again and fetches its data from the other members${more}`)
    return open()
  }
}

type DataLocation = Pick<Settings, 'dataDirectory' | 'store'>

/** Describes the data's location for log messages. */
export function describeDataLocation({ dataDirectory, store, storage }: DataLocation & Extensions): string {
  if (storage !== undefined) return 'a custom storage'
  if (dataDirectory !== null) return dataDirectory
  const database = postgresUrlOf({ store })
  if (database !== null) return `PostgreSQL at ${new URL(database).host}`
  return store === null ? 'in memory' : redisPlaceOf(store)
}

/**
 * Whether the node may bootstrap a new cluster. A node that has discarded damaged data must not do so, because the
 * other members may still hold the original cluster's data.
 */
export async function mayBootstrapCluster({ dataDirectory, store }: DataLocation): Promise<boolean> {
  if (store !== null) return !(await wasReplacedInRedis(store))
  return dataDirectory === null || !wasSetAside(dataDirectory)
}

/**
 * Logs damage found by a running node, and marks the data as damaged so that the node does not use it after a restart.
 */
export async function reportDamage(damage: string, settings: Settings & Extensions, log: ServerLog): Promise<void> {
  try {
    if (settings.dataDirectory !== null) markDamaged(settings.dataDirectory, damage)
    if (settings.store !== null) await markRedisDataDamaged(settings.store, damage)
  } catch (error) {
    log.error({}, `could not record the damage, so it may go undetected after a restart: ${reasonOf(error)}`)
  }
  log.fatal({}, withRecoveryAdvice(damage, settings))
}

/** Adds recovery advice for the operator to a message about damaged data. */
function withRecoveryAdvice(damage: string, settings: Settings & Extensions): string {
  const start = `start the node with --join${settings.storage === undefined ? '' : ' and an empty storage'}`
  const remedy = isAlone(settings)
    ? `restore a backup, or if there are other members, list them in --node-ips and ${start}`
    : `${start} to fetch its data from the other members`
  const directory = isAlone(settings) && settings.storage === undefined ? settings.dataDirectory : null
  return `${damage.replace(/\.$/, '')}; ${remedy}.${directory === null ? '' : ` ${salvageAdvice(directory)}`}`
}

function isAlone({ address, addresses }: Pick<Settings, 'address' | 'addresses'>): boolean {
  return addresses.every((other) => other === address)
}

/**
 * Logs that a running node's files were deleted. Called with a null `failure` when the node detects the deletion.
 * Called again with the error if an attempt to recreate the files fails.
 */
export function logDeletion(directory: string | null, failure: unknown, log: ServerLog): void {
  if (failure === null) {
    log.error({}, `the files in ${directory} were deleted while the node was running; rewriting them`)
    return
  }
  const remedy =
    'until then the node does not vote, and its data is lost if it exits: save it with decree-client backup --survivors'
  log.error({}, `the deleted files cannot be rewritten yet: ${reasonOf(failure).replace(/\.$/, '')}; ${remedy}`)
}

/** The interval between progress messages during a data format conversion. */
const PROGRESS_INTERVAL_MS = 2_000

/** Returns a callback that logs the progress of a conversion. */
function logConversion(log: ServerLog): OnConversion {
  let loggedAtMs = Number.NEGATIVE_INFINITY
  return (share) => {
    if (performance.now() - loggedAtMs < PROGRESS_INTERVAL_MS) return
    loggedAtMs = performance.now()
    log.info({ percent: Math.floor(100 * share) }, 'converting the data of an earlier release')
  }
}
