import { countText } from '../../admin/words.ts'
import { DecreeError } from '../../errors.ts'
import { isSameCluster, parsePosition, splitLineage } from '../../watch/position.ts'
import type { Progress } from '../command-result.ts'
import { compareRecords, Findings } from './compare.ts'
import type { Layout } from './layout.ts'
import { Refusal } from './refusal.ts'
import { literal } from './relations.ts'
import { readSchema } from './schema.ts'
import { SEVERAL_CLUSTERS } from './servers.ts'
import type { Source } from './source.ts'
import { tablesOf } from './statements.ts'
import { type Target, WHOLE_TABLE_MS_MAX } from './target.ts'

/** Asks the user, and throws unless the answer is yes. `act` completes "To … anyway". */
export type Confirm = (warning: string, act: string) => Promise<unknown>

/** Binds a copy to one history of one store. Only a reload that the user has confirmed moves the copy to another one. */
export class History {
  /** A position in the history, or 0 before the first copy. */
  #position = '0'
  /** Until the first commit: whether the user's reload changes the history, and to one that knows of no archive. */
  isReplaced = false
  hidesArchives = false
  readonly #confirm: Confirm
  readonly #source: Source
  readonly #target: Target
  #hasNotedRows = false
  #hasStoredServers = false

  constructor(source: Source, target: Target, confirm: Confirm) {
    this.#source = source
    this.#target = target
    this.#confirm = confirm
  }

  /** The schema must exist, in any format. With `progress`, the caller has the lock, so the records can be compared. */
  async load(isReloading: boolean, progress?: Progress): Promise<void> {
    const [status] = await this.#target.query<{
      position: string
      history: string | null
      servers: readonly string[] | null
    }>(
      `SELECT position, to_jsonb(s) ->> 'history' AS history, to_jsonb(m) -> 'servers' AS servers FROM _status s, _decree_mirror m`,
    )
    this.#position = status?.history ?? status?.position ?? '0'
    // Version 0.9.0 has forgotten the history whenever a reload was requested.
    const isForgotten = status?.history === null && status.position === '0'
    const { isSame, current } = await this.#source.compareHistory(this.#position)
    const isInDoubt = isSame && progress !== undefined && hasNewEpoch(this.#position, current)
    // A store that was started from a copy of the disk continues the history too. A database's servers come and go, so
    // their addresses count only after its restart.
    const hasOtherServers = status?.servers?.some((each) => this.#source.servers.includes(each)) === false
    const isElsewhere = hasOtherServers && (isInDoubt || !isInDatabase(current))
    this.isReplaced = !isSame || isForgotten || isElsewhere || (isInDoubt && !(await this.#hasSameRecords(progress)))
    if (this.isReplaced && !isReloading) throw this.#refusal()
    this.#position = current
  }

  async #hasSameRecords(progress: Progress): Promise<boolean> {
    const findings = new Findings()
    const copied = []
    for (const relation of (await readSchema(this.#target)).relations)
      if (!relation.isRetired && (await this.#target.has(tablesOf(relation).raw))) copied.push(relation)
    const isCompared = await compareRecords(this.#source, this.#target, copied, this.#position, findings, progress)
    return isCompared && findings.differences === 0
  }

  /** Throws a Refusal unless the store certainly continues the copy's history. */
  async check(): Promise<void> {
    if (!(await this.#source.compareHistory(this.#position)).isSame) throw this.#refusal()
  }

  #refusal(): Refusal {
    const problem = `${this.#target.subject} may be a copy of another store, or the store was restored or rolled back`
    return new Refusal(
      `${problem}; the copy is unchanged. Check both addresses. To continue anyway, run the mirror with --reload`,
    )
  }

  /** Throws if the watch has reached a `position` about which only a new connection's `load` can decide. */
  expect(position: string): void {
    const [before, now] = [this.#position, position].map(parsePosition)
    if (before?.revision !== 0 && !isSameCluster(before, now)) throw new DecreeError('unreachable', SEVERAL_CLUSTERS)
    if (hasNewEpoch(this.#position, position))
      throw new DecreeError(
        'unreachable',
        "the store's database has restarted or rewritten a table, so the copy must be compared with it",
      )
  }

  /** Call this before rows can leave the views. `advance` then asks the user. */
  async noteRows(layout: Layout): Promise<void> {
    if (this.#hasNotedRows) return
    this.#hasNotedRows = true
    const keys = [...layout.relations.values()].map((relation) => {
      const { raw, typed } = tablesOf(relation)
      return `SELECT ${literal(relation.name)}, * FROM (SELECT _key FROM ${typed} UNION SELECT key FROM ${raw}) keys`
    })
    await this.#run(`CREATE UNLOGGED TABLE _before (relation, key) AS ${keys.join(' UNION ALL ')}`)
  }

  /** Call this when the copy has the records of `position`, before its commit. */
  async advance(position: string, layout: Layout): Promise<void> {
    if (this.#hasNotedRows) {
      let removed = 0
      for (const relation of layout.relations.values()) {
        const { raw, archive } = tablesOf(relation)
        const tables = relation.isRetired ? [] : relation.isArchived ? [raw, archive] : [raw]
        const absent = tables.map((table) => ` AND NOT EXISTS (SELECT FROM ${table} WHERE key = b.key OFFSET 0)`)
        const query = `SELECT count(*)::float8 AS n FROM _before b WHERE relation = ${literal(relation.name)}${absent.join('')}`
        removed += (await this.#run<{ n: number }>(query))[0]?.n ?? 0
      }
      await this.#run('DROP TABLE _before')
      const effect = `would remove ${countText(removed, 'row')} from the views of ${this.#target.subject}`
      const hint = this.hidesArchives
        ? ' This store knows of no archive. If it has only lost that record, add --accept-loss to this reload; afterwards, you would have to import the rows from _set_aside.'
        : ''
      await this.#confirm(`The reload ${effect}, and give the other rows this store's values.${hint}`, 'reload')
    }
    if (!this.#hasStoredServers)
      await this.#target.query('UPDATE _decree_mirror SET servers = $1', [this.#source.servers])
    this.#hasStoredServers = true
    this.#position = position
    this.isReplaced = false
    this.#hasNotedRows = false
  }

  #run<Row>(text: string): Promise<Row[]> {
    return this.#target.query<Row>(text, [], WHOLE_TABLE_MS_MAX)
  }
}

/** The id of a store in PostgreSQL is a UUID. */
function isInDatabase(position: string): boolean {
  return splitLineage(parsePosition(position)?.lineage).cluster?.includes('-') === true
}

/**
 * Whether a store in PostgreSQL has begun an epoch between two positions. If its database has started
 * from a disk snapshot, other applications may have reused the lost transactions' ids, so the records must be compared.
 * A position of 0.9.0 has no epoch, and may have missed a restore.
 */
function hasNewEpoch(...positions: [before: string, now: string]): boolean {
  const [before, now] = positions.map(parsePosition)
  const { epoch } = splitLineage(before?.lineage)
  const isLater = (now?.revision ?? 0) > (before?.revision ?? 0)
  return isLater && isInDatabase(positions[0]) && epoch !== splitLineage(now?.lineage).epoch
}
