import { type Accepted as AcceptedMark, State as WireState } from '../../../proto/gen/decree/v1/record.ts'
import { FEATURES, featuresWhere, LATEST, newestOf, SYNTAX_FEATURES } from '../../../proto/wire/features.ts'
import { asBuffer, decodeBallot, decodeConfig, decodeNodeId, encodeConfig } from '../../codec/records.ts'
import { NO_BALLOT, NO_MARKS } from '../../core/types.ts'
import { StoreError } from '../errors.ts'
import type { ReadView, Restored } from '../store.ts'
import type { Row, RowChange, Snapshot } from '../tables.ts'
import { STORE_ID_BYTES } from '../wal/frame.ts'
import type { LogPosition } from '../wal/log.ts'

/**
 * The record that holds all persistent state other than entries, sessions and decrees. Writing this record is the final
 * step of each checkpoint.
 */
export interface NodeState
  extends Omit<Restored, 'accepted' | 'recent'>,
    Pick<ReadView, 'revision' | 'timeMs' | 'features'> {
  /** Tombstones up to this revision may have been dropped. See `CollectedRevision`. */
  readonly collectedRevision: number
  /** The entries that are stored as `LOST_ROW`, as snapshot cursors. Up to 0.9.0, also the rows that awaited repair. */
  readonly damaged: readonly string[]
  /** No row comes from a later slot. It can exceed `marks.applied` after a snapshot. Undefined if it is unknown. */
  readonly newestSlot: number | undefined
}

const EMPTY_STATE: NodeState = {
  identity: null,
  pledge: null,
  config: null,
  promised: NO_BALLOT,
  marks: NO_MARKS,
  sync: null,
  revision: 0,
  timeMs: 0,
  features: new Set(),
  collectedRevision: 0,
  damaged: [],
  newestSlot: 0,
}

/** The key of the node's state record in the table `state`. */
export const STATE_KEY = Buffer.from('state')

/** Identifies the store's write-ahead log and the position where recovery starts. */
export interface StoreLog {
  /** The store's id, 16 bytes. */
  readonly storeId: Uint8Array
  readonly position: LogPosition
}

export function stateChange(state: NodeState, accepted: AcceptedMark | null, log: StoreLog): RowChange & Row {
  const { identity, pledge, config, promised, marks, sync, revision, timeMs, features } = state
  const format = newestOf(features).disk
  const record: WireState = {
    format,
    identity: identity ?? '',
    pledge: pledge === null ? undefined : encodeConfig(pledge),
    config: config === null ? undefined : encodeConfig(config),
    promised,
    accepted: accepted ?? undefined,
    ...marks,
    revision,
    timeMs,
    sync: sync ?? undefined,
    store: asBuffer(log.storeId),
    log: log.position,
    collectedRevision: state.collectedRevision,
    damaged: [...state.damaged],
    newestSlot: state.newestSlot,
    expires: format > FEATURES.expiry.disk && features.has('expiry'),
    secured: format > FEATURES.tokens.disk && features.has('tokens'),
    tracked: format > FEATURES.owners.disk ? features.has('owners') : undefined,
  }
  return { table: 'state', key: STATE_KEY, value: WireState.encode(record).finish() }
}

/**
 * Reads the node's state record from a snapshot. Returns the empty state if there is no record.
 *
 * If the record's format is too new, throws a StoreError with the code `newer_format`. If the record is malformed,
 * throws a plain Error.
 */
export function readState(
  snapshot: Pick<Snapshot, 'get'>,
  place: string,
): { readonly state: NodeState; readonly accepted: AcceptedMark | undefined; readonly log: StoreLog | null } {
  const bytes = snapshot.get('state', STATE_KEY)
  if (bytes === undefined) return { state: EMPTY_STATE, accepted: undefined, log: null }
  const record = WireState.decode(bytes)
  const { format, identity, pledge, config, promised, accepted, sync } = record
  if (format > LATEST.disk) {
    throw new StoreError(
      'newer_format',
      `${place} was written by a newer release, in format ${format}; this node reads formats up to ${LATEST.disk}.`,
    )
  }
  if (format < FEATURES.base.disk) throw new Error(`the state has the unexpected format ${format}`)
  // Older releases did not record `collectedRevision`. If it is missing, assume that all tombstones have been dropped.
  const { complete, from, applied, floor, revision, timeMs, collectedRevision = revision } = record
  if (applied < complete) throw new Error(`the state is complete up to ${complete} but applied up to ${applied} only`)
  return {
    state: {
      identity: identity === '' ? null : decodeNodeId(identity),
      pledge: pledge === undefined ? null : decodeConfig(pledge, 'pledge'),
      config: config === undefined ? null : decodeConfig(config),
      promised: decodeBallot(promised, 'promise'),
      marks: { complete, from, applied, floor },
      sync: sync ?? null,
      revision,
      timeMs,
      features: featuresWhere({
        expiry: format === FEATURES.expiry.disk || record.expires,
        tokens: format === FEATURES.tokens.disk || record.secured,
        owners: format === FEATURES.owners.disk || record.tracked === true,
        modules: format >= FEATURES.modules.disk,
        ...Object.fromEntries(SYNTAX_FEATURES.map((name) => [name, format >= FEATURES[name].disk])),
      }),
      collectedRevision,
      damaged: record.damaged,
      newestSlot: record.newestSlot,
    },
    accepted,
    log: decodeLog(record),
  }
}

function decodeLog({ store, log }: WireState): StoreLog {
  if (log === undefined || store.length !== STORE_ID_BYTES) throw new Error('the state has no log start position')
  const { segment, offset, sequence } = log
  return { storeId: new Uint8Array(store), position: { segment, offset, sequence } }
}
