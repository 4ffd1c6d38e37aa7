import type { DeclaredIndex, DeclaredKey } from '../../../lang/ast.ts'
import { declaredPrefix } from '../../../lang/key-parts.ts'
import { dataModelOf } from '../../../lang/module/data-model.ts'
import { quoted } from '../../../lang/tools/visible.ts'
import { SerialQueue } from '../../../proto/util/serial-queue.ts'
import { epochAt } from '../../../proto/wire/epochs.ts'
import { ARCHIVES_PREFIX } from '../../../proto/wire/modules.ts'
import type { ClusterAccess } from '../../admin/fetch-status.ts'
import { ignoreDenial, type NamedDefinition, readArchives } from '../../admin/modules/archives.ts'
import { listIndexes } from '../../admin/modules/indexes.ts'
import { modulesOf, sendToLeader } from '../../admin/modules/transports.ts'
import { createBulkRequester } from '../../admin/prefix/programs.ts'
import { invalid } from '../../arguments.ts'
import { connectSession } from '../../connect.ts'
import { Database } from '../../database.ts'
import { DecreeError } from '../../errors.ts'
import { createRequester, programOf, type Request, type State, stateOf } from '../../program/requests.ts'
import { convertLanguageErrors } from '../../program/tools.ts'
import { dialGrpc } from '../../session/grpc.ts'
import type { Session } from '../../session/session.ts'
import { type FeedConsumer, openFeed } from '../../watch/feed.ts'
import type { WatchBatch } from '../../watch/options.ts'
import { formatPosition, isSameCluster, parsePosition, splitLineage } from '../../watch/position.ts'
import { readSource } from '../modules/check-file.ts'
import { isPath } from '../selected-module.ts'
import { isDeployed } from './module-file.ts'
import { findServers, replaceAbsentServers, SEVERAL_CLUSTERS } from './servers.ts'

const READ_ADVICE = `mirror needs a valid token with --read "${ARCHIVES_PREFIX}"`
const TIMEOUT_MS = 10_000
/** `current_at` stops advancing if the module cannot be checked for this long. Programs may still reach the leader through a follower. */
const MODULE_AGE_MS_MAX = 10_000
/** A copy that lags by more samples than this keeps its `current_at` until it has caught up. */
const SAMPLES_MAX = 10_000

export interface SourceOptions {
  /** The name of a deployed module, or a path. */
  readonly module: string
  readonly access: ClusterAccess
  readonly timeoutMs: number | undefined
}

/** Reads a module's declarations and records from Decree. */
export class Source {
  /** The version that `loadModule` last found. The object is replaced only if the text has changed. */
  module = { text: '', name: '', keys: [] as readonly DeclaredKey[], indexes: [] as readonly DeclaredIndex[] }
  /** If the module comes from a file, the keys of its deployed version. */
  deployed: readonly DeclaredKey[] = []
  /** The given addresses, and those of the members when `module` was loaded. */
  servers: readonly string[] = []
  /** Whether only a new connection can use some of the given addresses. */
  omitsServers = false
  readonly request: Request
  /** Like `request`, but rests between programs. Its calls must not overlap. */
  readonly bulkRequest: Request
  readonly #session: Session
  readonly #db: Database
  readonly #options: SourceOptions
  /** Revisions of the cluster, with the times at which they were requested. */
  readonly #samples: (State & { readonly atMs: number })[] = []
  readonly #loads = new SerialQueue()
  #loadedAtMs = 0
  /** When the latest watch began. */
  #watchedAtMs = 0
  #parsed = { text: '', keys: [] as readonly DeclaredKey[] }

  static async connect({ module, access, timeoutMs = TIMEOUT_MS }: SourceOptions): Promise<Source> {
    const session = await connectSession(
      { servers: access.servers, timeoutMs },
      undefined,
      dialGrpc(access.credentials),
    )
    const source = new Source(session, { module, access, timeoutMs })
    const servers = await replaceAbsentServers(access)
    if (servers === undefined) return source
    await source.close()
    const restricted = await Source.connect({ module, access: { ...access, servers }, timeoutMs })
    return Object.assign(restricted, { omitsServers: true })
  }

  private constructor(session: Session, options: SourceOptions) {
    const send = createRequester(session)
    // The history is checked by a watch, which can have another server than the programs.
    const checked = <T>(response: T): T => {
      if (session.routes.clusters.hasMetSeveral) throw new DecreeError('unreachable', SEVERAL_CLUSTERS)
      return response
    }
    const bulk = createBulkRequester(session, { timeoutMs: options.timeoutMs })
    this.request = (program) => send(program, { timeoutMs: options.timeoutMs }).then(checked)
    this.bulkRequest = (program) => bulk.request(program).then(checked)
    this.#session = session
    this.#db = new Database(session)
    this.#options = options
  }

  get readsFile(): boolean {
    return isPath(this.#options.module)
  }

  /** Calls run sequentially, so that a late response cannot bring back an older version. */
  loadModule(): Promise<void> {
    return this.#loads.run(() => this.#loadModule())
  }

  async #loadModule(): Promise<void> {
    const { module } = this.#options
    const advice = `to use a file or directory, pass a path such as ./${module}`
    const text = this.readsFile
      ? readSource(module)
      : await this.#readDeployed(module).catch((error) =>
          explainRejection(error, `${READ_ADVICE}; with nodes of 0.9.0, pass the path of the module's file`),
        )
    if (text === undefined) throw invalid(`no module ${module} is deployed; ${advice}`)
    const loaded = text === this.module.text && text !== '' ? this.module : this.#parse(text)
    const deployed = this.readsFile ? await this.readDeployedKeys(loaded.name) : []
    const stale = loaded.keys.find((key) => deployed.length > 0 && !isDeployed(key, deployed))
    if (stale !== undefined)
      throw invalid(
        `the deployed module has other parts, fields or defaults for ${stale.name}; deploy or update the module's file, or pass the module's name instead`,
      )
    if (loaded !== this.module) this.servers = await findServers(this.#options.access, (each) => this.#readEpoch(each))
    this.module = loaded
    this.deployed = deployed
    this.#loadedAtMs = performance.now()
  }

  async #readEpoch(address: string) {
    const source = await Source.connect({ ...this.#options, access: { ...this.#options.access, servers: [address] } })
    const { current } = await source.compareHistory('0').finally(() => source.close())
    return splitLineage(parsePosition(current)?.lineage).epoch
  }

  #parse(text: string): Source['module'] {
    const { module } = this.#options
    const model = convertLanguageErrors(() => dataModelOf(text))
    if (model === undefined) throw invalid(`${module} is not a module`)
    if (model.keys.size === 0)
      throw invalid(
        `${module} declares no keys, so there is nothing to copy; to reach an archive, declare its key again`,
      )
    if (![model.name, ''].includes(this.module.name))
      throw invalid(`${module} no longer contains the module ${this.module.name}`)
    return { text, name: model.name, keys: [...model.keys.values()], indexes: [...model.indexes.values()] }
  }

  /** Returns the cluster's revision. Fails while a backup is being restored. */
  async sampleRevision(): Promise<bigint> {
    const atMs = performance.now()
    const state = stateOf(await this.#session.execute(programOf('', {}), false, { timeoutMs: this.#options.timeoutMs }))
    if (this.#samples.push({ ...state, atMs }) > SAMPLES_MAX) this.#samples.shift()
    return state.at
  }

  /**
   * The latest time whose transactions the watch has certainly delivered when it reports `revision`. In a database, an open
   * transaction can hold the revision still while others commit.
   */
  currentAtMs(revision: bigint): number | undefined {
    const untilMs = this.#loadedAtMs + MODULE_AGE_MS_MAX
    return this.#samples.findLast(
      ({ at, isExact, atMs }) =>
        atMs <= untilMs && (isExact || atMs <= this.#watchedAtMs ? at <= revision : at < revision),
    )?.atMs
  }

  readArchives(): ReturnType<typeof readArchives> {
    return readArchives(this.request).catch((error) => explainRejection(error, READ_ADVICE))
  }

  /** Returns the keys of a deployed module, or none if it is not deployed. Nodes of 0.9.0 show it only to administrators. */
  async readDeployedKeys(module: string): Promise<readonly DeclaredKey[]> {
    const text = await this.#readDeployed(module).catch(ignoreDenial)
    if (!text) return []
    if (text !== this.#parsed.text) this.#parsed = { text, keys: [...(dataModelOf(text)?.keys.values() ?? [])] }
    return this.#parsed.keys
  }

  async #readDeployed(name: string): Promise<string | undefined> {
    const { access, timeoutMs } = this.#options
    return (await sendToLeader(access, { type: 'get', name, declarationsOnly: true }, timeoutMs)).modules[0]?.source
  }

  /** Returns the names of the other modules, or undefined unless the token is an administrator's. */
  async listOtherModules(): Promise<readonly string[] | undefined> {
    const { access, timeoutMs } = this.#options
    const modules = await modulesOf(access).list({ timeoutMs }).catch(ignoreDenial)
    return modules?.flatMap(({ name }) => (name === this.module.name ? [] : name))
  }

  /** Returns the indexes of all modules, or undefined unless the token is an administrator's. */
  listIndexes(): Promise<readonly NamedDefinition[] | undefined> {
    const { access, timeoutMs } = this.#options
    return listIndexes((request) => sendToLeader(access, request, timeoutMs), {}).catch(ignoreDenial)
  }

  /**
   * Returns the store's `current` position, and whether its history certainly contains `position`. A watch is also reset
   * after a long absence, which only the epochs can distinguish from a rollback.
   */
  async compareHistory(position: string): Promise<{ readonly isSame: boolean; readonly current: string }> {
    const old = parsePosition(position) ?? { revision: 0 }
    const feed = openFeed(this.#session)
    const consumer = {
      prefix: ARCHIVES_PREFIX,
      after: old.revision,
      lineage: old.lineage,
      progressed() {},
      interrupted() {},
    }
    let isReset = false
    let stop = () => {}
    const revision = await new Promise<number>((resolve, end) => {
      const timer = setTimeout(end, this.#options.timeoutMs, new DecreeError('timeout', 'no server has served a watch'))
      const received: FeedConsumer['received'] = (part) => {
        isReset ||= part.reset
        if (!part.more) resolve(part.revision)
      }
      const id = feed.add(Object.assign(consumer, { received, end }))
      stop = () => {
        clearTimeout(timer)
        feed.remove(id)
      }
    })
      .catch((error) => explainRejection(error, READ_ADVICE))
      .finally(() => stop())
    const current = { revision, lineage: consumer.lineage }
    const { epoch } = splitLineage(old.lineage)
    const hasEpoch = epoch !== undefined && epoch === epochAt(feed.epochs, old.revision) && revision >= old.revision
    const isRestored = this.#session.routes.clusters.restore.revision > old.revision
    const isSame = old.revision === 0 || (!isRestored && (!isReset || (hasEpoch && isSameCluster(old, current))))
    return { isSame, current: formatPosition(current) }
  }

  /** Uses a single watch for all `keys`, because separate watches would split transactions. */
  async *watch(keys: readonly DeclaredKey[], after: string, signal?: AbortSignal): AsyncGenerator<WatchBatch, never> {
    const prefix = commonPrefix(keys)
    this.#watchedAtMs = performance.now()
    try {
      yield* this.#db.watch(prefix, { after, parts: true, progress: true, signal })
    } catch (cause) {
      explainRejection(cause, `mirror needs a valid token with --read ${quoted(prefix)}`)
    }
    throw new DecreeError('closed', 'the watch has ended')
  }

  close(): Promise<void> {
    return this.#db.close({ timeoutMs: 1 })
  }
}

/** Throws `cause`, with the `advice` if a token lacks a right. */
export function explainRejection(cause: unknown, advice: string): never {
  const { code, message } = DecreeError.from(cause)
  throw code === 'not_allowed' ? new DecreeError(code, `${message.replace(/\.$/, '')}; ${advice}`, { cause }) : cause
}

function commonPrefix(keys: readonly DeclaredKey[]): string {
  const [first = '', ...others] = keys.map(({ parts }) => declaredPrefix(parts))
  const characters = [...first]
  while (!others.every((other) => other.startsWith(characters.join('')))) characters.pop()
  return characters.join('')
}
