import { DecreeError } from '../../errors.ts'
import type { Relation } from './relations.ts'
import { tableName } from './statements.ts'
import type { Target } from './target.ts'

const placedTables = ({ name }: Relation) => ['_decree_mirror', tableName('raw', name), tableName('typed', name)]

/** Returns the condition that a table's trigger has been off. `pg_restore --disable-triggers` turns it on again, but not with ALWAYS. */
const wasUnwatched = (oid: string) =>
  `(SELECT tgenabled <> 'A' FROM pg_trigger WHERE tgrelid = ${oid} AND tgname = 'written')`

/**
 * Notices restored tables and views by their oids, which a restore from a dump changes. Each new server assigns the same
 * oids, so the database counts too.
 */
export class Places {
  /** Identifies the database. Its standbys have the same id. */
  database = ''
  readonly #target: Target
  /** By name, the oids of the schema's tables and views, or 0 if a table may have had unnoticed writes. */
  #oids: Record<string, number> = {}

  constructor(target: Target) {
    this.#target = target
  }

  async read(): Promise<void> {
    const target = this.#target
    const rights = await target.query(`SELECT WHERE has_function_privilege('pg_control_system()', 'EXECUTE')`)
    const server = rights.length > 0 ? '(pg_control_system()).system_identifier' : 'NULL'
    const [found] = await target.query<{ database: string; oids: Record<string, number> }>(
      `SELECT concat_ws('/', ${server}, current_database()) AS database,
          json_object_agg(relname, CASE WHEN ${wasUnwatched('c.oid')} THEN 0 ELSE oid::int8 END) AS oids FROM pg_class c
        WHERE relnamespace = (SELECT oid FROM pg_namespace WHERE nspname = $1) AND relkind IN ('r', 'v')`,
      [target.schema],
    )
    this.database = found?.database ?? ''
    this.#oids = found?.oids ?? {}
  }

  /** Adds the oids of new views. The earlier oids stay, so that `check` still notices a replacement. */
  async readNew(): Promise<void> {
    const earlier = this.#oids
    await this.read()
    Object.assign(this.#oids, earlier)
  }

  /** Returns the value for `Relation.place`. */
  of(relation: Relation) {
    return this.#of([...placedTables(relation), relation.name])
  }

  hasNewTable(relation: Relation): boolean {
    return this.#hasNew(relation, placedTables(relation))
  }

  hasNewView(relation: Relation): boolean {
    return this.#hasNew(relation, [relation.name])
  }

  /** Throws if a table or view has been replaced, because changes or a trigger may be missing. The next `Layout` repairs that. */
  async check(relations: readonly Relation[]): Promise<void> {
    const names = relations.flatMap((each) => [
      ...placedTables(each),
      each.name,
      ...(each.isArchived ? [tableName('archive', each.name)] : []),
    ])
    const [replaced] = await this.#target.query<{ name: string }>(
      `SELECT name FROM unnest($1::text[], $2::oid[]) t (name, id) WHERE to_regclass(quote_ident(name)) <> id OR ${wasUnwatched('id')}`,
      [names, names.map((name) => this.#oids[name])],
    )
    if (replaced !== undefined)
      throw new DecreeError('unreachable', `${replaced.name} has been replaced or restored in SQL`)
  }

  #hasNew({ place }: Relation, names: readonly string[]): boolean {
    return this.#of(names).some((each) => place?.includes(each) === false)
  }

  #of(names: readonly string[]) {
    return [this.database, ...names.flatMap((name) => this.#oids[name] ?? [])]
  }
}
