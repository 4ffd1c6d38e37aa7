import type { DeclaredIndex } from '../../../lang/ast.ts'
import { GroupChecksums } from '../../../lang/indexes/checksums.ts'
import { definitionOf, parseDefinition } from '../../../lang/indexes/definition.ts'
import type { Module } from '../../../lang/module/module.ts'
import { escapeInvisible, quoted } from '../../../lang/tools/visible.ts'
import type { IndexReport, IndexRequest, ModulesResponse } from '../../../proto/gen/decree/v1/store.ts'
import type { ModuleRequest } from '../../../proto/wire/modules.ts'
import { CALL_OPTIONS, invalid, type OptionNames } from '../../arguments.ts'
import { DecreeError } from '../../errors.ts'
import { unexpectedResponse } from '../../program/requests.ts'
import type { CallOptions } from '../../session/call.ts'
import { BulkDriver, leaderCallCounter, type WithSession } from '../background.ts'
import { cancellable } from '../cancellable.ts'
import { ADMIN_RETRY_MS_MAX, newRequestId, retryTemporaryFailures, withLeader } from '../leader-client.ts'

/** The number of differences that are named for each index. */
const EXAMPLES_MAX = 10

/** An index in the store. */
export interface StoredIndex {
  /** Distinguishes indexes with the same name. The store reuses the ids of removed indexes. */
  readonly id: number
  /** The name under which the index was last deployed, such as `tracker.byStatus`. */
  readonly name: string
  /** `building` and `removing` last until the command has finished, so they remain if it is interrupted. */
  readonly state: 'building' | 'ready' | 'removing'
  readonly isUnique: boolean
  /** The indexed keys and their columns, such as `user/*: email`. */
  readonly description: string
  /** The deployed modules that declare the index. */
  readonly modules: readonly string[]
}

export interface IndexOptions extends CallOptions {
  /** Called after each step with the number of records or entries that this call has handled for the index. */
  readonly onIndexProgress?: ((progress: IndexProgress) => void) | undefined
}

export const INDEX_OPTIONS: OptionNames<IndexOptions> = { ...CALL_OPTIONS, onIndexProgress: true }

export interface IndexProgress {
  readonly name: string
  readonly action: 'building' | 'comparing' | 'removing'
  readonly count: number
  /** The number of records under the index's key, if this call has counted them. Each pass handles about as many. */
  readonly records?: number | undefined
}

/** The result of comparing an index with its records. */
export interface IndexVerification {
  readonly name: string
  /** Only a `ready` index has been compared. A missing index is `absent` if this source is deployed, and `new` otherwise. */
  readonly state: StoredIndex['state'] | 'absent' | 'new'
  readonly entries: number
  /** The number of differences that remain. For an index that is not ready, the records that would prevent its build. */
  readonly faults: number
  /** The number of differences that a rebuild has removed. */
  readonly repaired: number
  /** The first 10 faults, or the first 10,000 if the index is not ready. */
  readonly examples: readonly { readonly key: string; readonly problem: string }[]
}

/** Sends a request to the leader. Throws a `DecreeError` if the request is rejected. */
export type Send = (request: ModuleRequest, options: CallOptions) => Promise<ModulesResponse>

/** Runs `act` with a connection for index requests. */
export function withIndexes<T>(
  send: Send,
  withSession: WithSession,
  options: IndexOptions,
  act: (indexes: Indexes) => Promise<T>,
): Promise<T> {
  const { timeoutMs, signal } = options
  return cancellable({ timeoutMs, signal }, () =>
    withSession({ timeoutMs, signal }, (_, cluster) => {
      if (cluster === undefined)
        return act(new Indexes((request) => send({ type: 'index', ...request }, { timeoutMs, signal }), options))
      // Unlike `send`, this keeps one connection for all steps.
      return withLeader(cluster, (leader) => {
        const sendStep = (request: IndexRequest) => {
          const attempt = () =>
            leader.attempt<ModulesResponse>((client, ...rest) => client.manageIndexes(request, ...rest))
          return retryTemporaryFailures(timeoutMs ?? ADMIN_RETRY_MS_MAX, attempt, signal)
        }
        return act(new Indexes(sendStep, options, leaderCallCounter(cluster)))
      })
    }),
  )
}

/** Builds, compares and removes indexes in steps, and rests between the steps while other clients are active. */
export class Indexes {
  readonly #send: (request: IndexRequest) => Promise<ModulesResponse>
  readonly #options: IndexOptions
  readonly #driver: BulkDriver

  constructor(
    send: (request: IndexRequest) => Promise<ModulesResponse>,
    options: IndexOptions,
    countCalls: () => Promise<number | null> = async () => null,
  ) {
    this.#send = send
    this.#options = options
    // The leader does not count the steps as calls, but the driver expects it to.
    this.#driver = new BulkDriver(async (steps) => {
      const calls = await countCalls()
      return calls === null ? null : calls + steps
    })
  }

  async list(): Promise<readonly (StoredIndex & { readonly definition: string })[]> {
    return (await this.#request({ action: 'list', knowsCounts: true })).indexes.map((index) => {
      const { layout, columns, isUnique, count, sum, defaults = [] } = parseDefinition(index.definition)
      const keys = layout.map((part) => (typeof part === 'string' ? '*' : part.join('|'))).join('/')
      const names = columns.map((column) => (typeof column === 'number' ? `part ${column + 1}` : String(column)))
      const counted = count === undefined ? '' : ` count(${names.slice(0, count).join(', ')})`
      const summed = sum === undefined ? '' : ` sum(${sum})`
      const defaulted = defaults.map(([field, text]) => `; ${field} = ${text}`).join('')
      return {
        ...index,
        state: index.state as StoredIndex['state'],
        isUnique,
        description: `${keys}: ${names.join(', ')}${counted}${summed}${defaulted}`,
      }
    })
  }

  /** Makes all of a module's indexes ready. If the records do not allow one, removes those that were not ready before. */
  async build(module: Module): Promise<readonly string[]> {
    const before = new Map((await this.list()).map((index) => [index.definition, index]))
    const nameOf = (index: DeclaredIndex) => `${module.name}.${index.name}`
    const missing = module.indexes.filter((index) => before.get(definitionOf(index))?.state !== 'ready')
    for (const [done, index] of missing.entries()) {
      const name = nameOf(index)
      const definition = definitionOf(index)
      if (before.get(definition)?.state === 'removing') await this.#remove(name, definition)
      while ((await this.#request({ action: 'add', name, definition })).faults > 0) await this.#remove(name, definition)
      const [obstacle] = (await this.#repeat('building', { action: 'build', name, definition })).examples
      if (obstacle === undefined) continue
      for (const added of missing.slice(0, done + 1)) await this.#remove(nameOf(added), definitionOf(added))
      const problem = `${module.name} was not deployed, because the index ${index.name} cannot be built: ${obstacle.problem}`
      throw invalid(escapeInvisible(`${problem}. Change or delete ${quoted(obstacle.key)}, and deploy again.`))
    }
    for (const index of module.indexes) {
      const known = before.get(definitionOf(index))
      const isRenamed = known?.name !== nameOf(index) && known?.modules.every((name) => name === module.name)
      if (isRenamed) await this.#request({ action: 'add', name: nameOf(index), definition: definitionOf(index) })
    }
    return missing.map(({ name }) => name)
  }

  /** Removes the index with this id or name, and returns whether it existed. Of several with a name, it takes the unused one. */
  async removeNamed(given: string | number): Promise<boolean> {
    const named = (await this.list()).filter(({ id, name }) =>
      [name, name.split('.')[1], String(id)].includes(String(given)),
    )
    const unused = named.filter(({ modules }) => modules.length === 0)
    if (unused.length > 1 || new Set(named.map(({ name }) => name)).size > 1)
      throw invalid(
        `several indexes are named ${given}; specify one of the ids ${named.map(({ id }) => id).join(', ')}`,
      )
    const index = unused[0] ?? named[0]
    if (index !== undefined) await this.#remove(index.name, index.definition)
    return index !== undefined
  }

  async #remove(name: string, definition: string): Promise<void> {
    await this.#repeat('removing', { action: 'remove', name, definition })
  }

  /** Compares indexes with their records. In the index named `rebuild`, also corrects the entries and counters. */
  async verify(
    indexes: readonly DeclaredIndex[],
    rebuild: string | undefined,
    isDeployed: boolean,
  ): Promise<readonly IndexVerification[]> {
    const stored = await this.list()
    const results: IndexVerification[] = []
    for (const index of indexes) {
      const { name } = index
      const definition = definitionOf(index)
      const state = stored.find((each) => each.definition === definition)?.state ?? (isDeployed ? 'absent' : 'new')
      if (state !== 'ready' && name === rebuild)
        throw invalid(`the index ${name} is not ready; deploy the module to build it`)
      const none = { entries: 0, faults: 0, repaired: 0, examples: [] }
      results.push({
        name,
        state,
        ...(state === 'ready' ? await this.#compare(name, definition, name === rebuild) : none),
      })
    }
    return results
  }

  async #compare(name: string, definition: string, repairs: boolean) {
    const checksums = new GroupChecksums()
    const request = { name, definition, onlyGroups: true }
    const scan = (action: string) =>
      this.#repeat('comparing', { ...request, action, groups: Buffer.alloc(0) }, checksums)
    const pass = (action: string, groups?: Buffer) => this.#repeat('comparing', { ...request, action, repairs, groups })
    // No checksum shows a record that exceeds a limit, nor a wrong value if the leader runs 0.9.0.
    const hasFaults = (await scan('compareRecords')).faults > 0
    const stored = await scan('compareEntries')
    const { differing } = checksums
    const passes =
      hasFaults || differing.some(Boolean)
        ? [await pass('compareRecords', hasFaults ? undefined : differing), await pass('compareEntries', differing)]
        : []
    const entries = (passes[1] ?? stored).count
    if (parseDefinition(definition).count !== undefined) passes.push(await pass('compareCounters'))
    return {
      entries,
      faults: passes.reduce((sum, { faults }) => sum + faults, 0),
      repaired: passes.reduce((sum, { repaired }) => sum + repaired, 0),
      examples: passes.flatMap(({ examples }) => examples).slice(0, EXAMPLES_MAX),
    }
  }

  /** Sends steps until the last one, and adds up their reports. */
  async #repeat(
    action: IndexProgress['action'],
    request: Partial<IndexRequest> & { readonly name: string },
    checksums?: GroupChecksums,
  ) {
    const total = { count: 0, faults: 0, repaired: 0, examples: [] as IndexReport['examples'] }
    const step = this.#driver.createStep()
    // Large records end a step early. An SQL store would fetch the remaining ones again in every step.
    let fitting = Number.POSITIVE_INFINITY
    for (let after: string | undefined = ''; after !== undefined; ) {
      const page = { ...request, after }
      const send = (keys: number) => this.#request({ ...page, limit: Math.min(keys, fitting) })
      const report: IndexReport = await step((keys) => this.#driver.call(() => send(keys), this.#options.signal))
      fitting = Math.ceil(1.25 * report.count)
      if (report.checksums !== undefined) checksums?.add(report.checksums)
      for (const field of ['count', 'faults', 'repaired'] as const) total[field] += report[field]
      total.examples = [...total.examples, ...report.examples].slice(0, EXAMPLES_MAX)
      this.#options.onIndexProgress?.({ name: request.name, action, count: total.count })
      after = report.after
    }
    return total
  }

  async #request(request: Partial<IndexRequest>): Promise<IndexReport> {
    if (this.#options.signal?.aborted)
      throw new DecreeError('cancelled', 'the call was cancelled', { outcome: 'unknown' })
    const defaults = { action: '', name: '', definition: '', after: '', limit: 0, repairs: false }
    // The other steps can safely run twice.
    const needsId = request.repairs || request.action === 'add' || request.action === 'remove'
    const { report } = await this.#send({ ...defaults, ...request, requestId: needsId ? newRequestId() : undefined })
    if (report === undefined) throw unexpectedResponse('a request about indexes')
    return report
  }
}

/** Lists the indexes in one request. */
export function listIndexes(send: Send, { timeoutMs, signal }: CallOptions) {
  return new Indexes((request) => send({ type: 'index', ...request }, { timeoutMs, signal }), {}).list()
}

export function describeUnused({ name, description, isUnique, state }: StoredIndex): string {
  const effect = {
    ready: isUnique ? 'still rejects duplicates' : 'is still maintained',
    building: isUnique ? 'is partly built, and rejects some duplicates' : 'is partly built, and still maintained',
    removing: 'is only partly removed',
  }[state]
  // A changed index shares its name with its replacement, so the message includes the definition.
  const index = `${name} (${escapeInvisible(description)})`
  return `no deployed module declares the index ${index}, but it ${effect}; to remove it, run decree-client indexes remove ${name}`
}
