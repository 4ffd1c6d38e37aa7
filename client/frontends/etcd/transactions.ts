import type { RangeRequest, TxnRequest, TxnResponse } from '../../../proto/gen/etcd.ts'
import type { WireValue } from '../../../proto/wire/wire-value.ts'
import { DecreeError } from '../../errors.ts'
import { isTooLarge } from '../../program/batches.ts'
import { listOf, type Reads, readsOf, unexpectedResponse } from '../../program/requests.ts'
import type { ProgramResult } from '../../session/call.ts'
import { asBool, asInt, asString } from '../../wire/parts.ts'
import { type EtcdCall, run } from './call.ts'
import { foundEntry, intOf, revisionCovering, textIn } from './entries.ts'
import { EtcdError, keyNotFound, leaseNotFound, permissionDenied, resultLost, tooLarge } from './errors.ts'
import type { History } from './history.ts'
import { spansOf } from './ranges.ts'
import { withEntries } from './txn-history.ts'
import { encodeStep, type Plan, planOf, type ReturnMode, type Step } from './txn-plan.ts'
import { ABORTS, PROGRAMS } from './txn-programs.ts'
import { type Found, type Outcome, responseTo } from './txn-responses.ts'

/** Reads a range at the revision specified in the request. */
export type ReadAtRevision = (request: RangeRequest) => Promise<Found>

/**
 * The results of a transaction's reads at past revisions, which we fetch in advance. If a read fails, we store the
 * error instead of throwing it, because the read may be in a branch that never runs.
 */
type PrefetchedReads = ReadonlyMap<Step, Found | EtcdError>

/** Runs an etcd transaction. The caller must have validated the request. */
export async function transact(
  call: EtcdCall,
  request: TxnRequest,
  history: History,
  readAtRevision: ReadAtRevision,
): Promise<TxnResponse> {
  const plan = planOf(request)
  const earlier = await prefetchHistoricalReads(plan, readAtRevision)
  const attempt = (returned: ReturnMode, isDeep = false) => execute(call, plan, earlier, returned, isDeep)

  let outcome = await attempt('few')
  if (outcome === undefined && plan.steps.some(returnsEntries)) {
    // The program will not visit these keys, and the history shows them as they were.
    const ranges = plan.steps.filter(returnsEntries).map(({ keys }) => spansOf(keys))
    const bare = (await history.prepare(ranges)) ? await attempt('none') : undefined
    if (bare !== undefined) outcome = await withEntries(history, bare)
    else outcome = (await attempt('all')) ?? (await attempt('all', true))
  }
  if (outcome === undefined) throw tooLarge()
  return responseTo(request, plan, outcome)
}

function returnsEntries({ operation }: Step): boolean {
  return operation.$case === 'requestRange' || operation.value.prevKv
}

/**
 * Performs the range operations that ask for a specific revision. They run before the transaction's program, so that a
 * failed read can abort the transaction before anything is written. Reading early is safe because past revisions never
 * change.
 */
async function prefetchHistoricalReads({ steps }: Plan, readAtRevision: ReadAtRevision): Promise<PrefetchedReads> {
  const earlier = new Map<Step, Found | EtcdError>()
  for (const step of steps) {
    const { operation } = step
    if (operation.$case !== 'requestRange' || operation.value.revision <= 0n) continue
    const result = await readAtRevision(operation.value).catch((error: unknown) => {
      if (error instanceof EtcdError) return error
      throw error
    })
    earlier.set(step, result)
  }
  return earlier
}

const ABORT_ERRORS = new Map<string, () => EtcdError>([
  [ABORTS.key, keyNotFound],
  [ABORTS.lease, leaseNotFound],
  [ABORTS.rights, permissionDenied],
])

/**
 * Makes one attempt to run the transaction as a Decree program.
 *
 * Returns undefined if the program exceeds a limit. Nothing is written in that case, so the caller can safely retry,
 * for example by asking for fewer entries.
 *
 * @param returned How many entries to include in the result.
 * @param isDeep Whether to allow deeply nested values.
 */
async function execute(
  call: EtcdCall,
  { conditions, steps }: Plan,
  earlier: PrefetchedReads,
  returned: ReturnMode,
  isDeep: boolean,
): Promise<Outcome | undefined> {
  const hasDeletes = steps.some(({ operation }) => operation.$case === 'requestDeleteRange')
  const operations = steps.map((step, index) => {
    if (!earlier.has(step)) return encodeStep(step, returned, hasDeletes)
    return { branch: step.branch, failing: earlier.get(step) instanceof EtcdError ? index : null }
  })
  const texts = steps.every(({ operation }) => operation.$case === 'requestRange') ? PROGRAMS.reading : PROGRAMS.writing
  const runWith = (comparesAnyType: boolean): Promise<ProgramResult> =>
    run(call, isDeep ? texts.byReads : texts.inline, { conditions, operations, comparesAnyType }, { reads: isDeep })
  const response = await runWith(false)
    .catch((error: unknown) => {
      if (error instanceof DecreeError && error.code === 'type_error') return runWith(true)
      throw error
    })
    .catch((error: unknown) => {
      if (!isTooLarge(error)) throw error
    })
  if (response === undefined) return undefined

  if (response.$case === 'aborted') {
    const reason = response.value.value
    if (asString(reason) === ABORTS.large) return undefined
    const failing = steps[Number(asInt(reason))]
    throw (
      (failing && earlier.get(failing)) ?? ABORT_ERRORS.get(textIn(reason))?.() ?? unexpectedResponse('a transaction')
    )
  }
  if (!response.value.complete) throw resultLost()
  const [branches, results] = listOf(response.value.value).map(listOf)
  const taken = (branches ?? []).map((isTaken) => asBool(isTaken) === true)
  const reads = readsOf(response)
  const found = steps
    .filter(({ branch }) => taken[branch])
    .map((step, index) => {
      const result = earlier.get(step) ?? decodeFound(results?.[index], reads)
      if (result instanceof EtcdError) throw unexpectedResponse('a transaction')
      return [step, result] as const
    })
  const revision = found.reduce(
    (highest, [, { entries }]) => revisionCovering(highest, entries),
    response.value.revision,
  )
  return { revision, taken, found: new Map(found) }
}

function decodeFound(result: WireValue | undefined, reads: Reads): Found {
  const [count, pairs] = listOf(result)
  const entries = listOf(pairs).flatMap((pair) => {
    const [key, entry] = listOf(pair)
    return foundEntry(textIn(key), entry, reads) ?? []
  })
  return { entries, count: intOf(count) }
}
