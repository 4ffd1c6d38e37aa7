import { HIDDEN_OWNER } from '../../../lang/keys.ts'
import {
  type Compare,
  type KeyValue,
  type PutRequest,
  type RangeRequest,
  type RequestOp,
  type ResponseOp,
  Compare_CompareResult as Sign,
  Compare_CompareTarget as Target,
  type TxnRequest,
  type TxnResponse,
} from '../../../proto/gen/etcd.ts'
import type { WireValue } from '../../../proto/wire/wire-value.ts'
import { DecreeError } from '../../errors.ts'
import { listOf, type Reads, readsOf } from '../../program/requests.ts'
import type { Input } from '../../value.ts'
import { asBool } from '../../wire/parts.ts'
import { type Call, headerAt, run } from './call.ts'
import { foundEntry, intOf, textIn } from './entries.ts'
import {
  duplicateKey,
  keyNotFound,
  leaseNotFound,
  leaseProvided,
  permissionDenied,
  tooLarge,
  unserved,
  valueProvided,
} from './errors.ts'
import { keyOf, leaseKey, storedValue } from './keys.ts'
import { chosen, isSorted } from './order.ts'
import { type KeyRange, rangeOf, scansOf } from './ranges.ts'

// One text serves all transactions, so the cluster compiles it once. Its parameters are lists of comparisons and
// operations. Values are compared as the bytes that clients get, whatever a program has stored. An owner that the token may
// not read is an empty string, which `==` does not tell from null.

const COMPARE = `
holds = true;
for c in $comparisons {
  e = entry(c.key);
  if c.property == "owner" && e != null && e.owner == ${JSON.stringify(HIDDEN_OWNER)} { abort "rights"; }
  v = c.absent;
  if e != null { v = e[c.property] ?? c.unknown; }
  if c.property == "value" && e != null {
    t = text(v);
    if starts(t, "\\"") { v = bytes(v); } else if !starts(t, "{\\"$bytes\\"") { v = bytes(t); }
  }
  if e == null && c.property == "value" { holds = false; }
  else if c.sign == "=" { holds = v == c.with; }
  else if c.sign == "!" { holds = v != c.with; }
  else if c.sign == "<" { holds = v < c.with; }
  else { holds = v > c.with; }
  if !holds { break; }
}
operations = $failure;
if holds { operations = $success; }`

/** Returns statements that assign the entry of a key to `e`. */
type Describe = (key: string) => string

const inline: Describe = (key) => `e = entry(${key});`

/**
 * Moves the value to the result's `reads`, where it may have any depth. They contain the values from before the transaction, so
 * a value that the transaction has put stays in the entry. Such a value is never nested.
 */
const byReads: Describe = (key) =>
  `${inline(key)} if e != null && !contains(replaced, ${key}) { get (${key}); e.value = null; }`

const finding = (describe: Describe) => `
    count = 0;
    found = [];
    for piece in o.range {
      for k, v in scan (piece[0]) from (piece[1]) to (piece[2]) {
        count += 1;
        if count <= o.limit { ${describe('k')} found = append(found, [k, e]); }
      }
    }
    results = append(results, [count, found]);`

const reading = (describe: Describe) => `
  if o.does == "get" { ${describe('o.key')} results = append(results, e); }
  else if o.does == "range" {${finding(describe)}
  }`

const writing = (describe: Describe) => `${reading(describe)}
  else if o.does == "put" {
    e = null;
    if o.reads { ${describe('o.key')} }
    if o.needs && e == null { abort "key"; }
    v = o.value;
    if o.keepsValue { v = entry(o.key).value; } else { replaced = append(replaced, o.key); }
    if o.keepsLease { put (o.key) v ttl keep; }
    else {
      if o.lease != null && !exists (o.lease) { abort "lease"; }
      put (o.key) v ttl o.lease;
    }
    results = append(results, e);
  }
  else if o.does == "delete" {
    ${describe('o.key')}
    results = append(results, e);
    delete (o.key);
  }
  else {${finding(describe)}
    for piece in o.range { delete scan (piece[0]) from (piece[1]) to (piece[2]); }
  }`

const textOf = (operations: string) =>
  `${COMPARE}\nresults = [];\nreplaced = [];\nfor o in operations {${operations}\n}\nreturn [holds, results];`

/** The second text costs more for each entry. It is for results with deeply nested values. */
const textsOf = (operations: typeof reading) => [textOf(operations(inline)), textOf(operations(byReads))] as const

/** Programs that cannot write need no session, and no decree. */
const READING = textsOf(reading)
const WRITING = textsOf(writing)

const ABORTED = new Map([
  ['lease', leaseNotFound],
  ['rights', permissionDenied],
])

/** etcd's own limit. */
const OPERATIONS_MAX = 128

/** Runs a transaction. */
export async function transact(call: Call, request: TxnRequest): Promise<TxnResponse> {
  const { success, failure } = request
  if (Math.max(request.compare.length, success.length, failure.length) > OPERATIONS_MAX) throw tooLarge()
  const branches = [success, failure].map((operations) => operations.map(operationOf))
  for (const branch of branches) checkPuts(branch)
  const writes = branches.flat().some(({ does }) => does !== 'get' && does !== 'range')
  const [text, deepText] = writes ? WRITING : READING
  const parameters = {
    comparisons: request.compare.map(comparisonOf),
    success: branches[0] ?? [],
    failure: branches[1] ?? [],
  }
  const answer = await run(call, text, parameters).catch((error: unknown) => {
    if (!(error instanceof DecreeError) || error.code !== 'limit_exceeded' || error.outcome !== 'none') throw error
    return run(call, deepText, parameters, { reads: true })
  })
  if (answer.$case === 'aborted') throw (ABORTED.get(textIn(answer.value.value)) ?? keyNotFound)()
  const header = headerAt(answer.value.revision)
  const [holds, results] = listOf(answer.value.value)
  const succeeded = asBool(holds) === true
  const operations = succeeded ? success : failure
  const reads = readsOf(answer)
  const responses = listOf(results).map((result, index) => responseOf(header, operations[index], result, reads))
  return { header, succeeded, responses }
}

/** What an operation is to the program. */
type Operation = { readonly does: string; readonly [name: string]: Input }

function operationOf({ request }: RequestOp): Operation {
  switch (request?.$case) {
    case 'requestRange':
      return readOf(request.value)
    case 'requestPut':
      return putOf(request.value)
    case 'requestDeleteRange': {
      const { key, rangeEnd, prevKv } = request.value
      const range = rangeOf(key, rangeEnd)
      if (typeof range === 'string') return { does: 'delete', key: range }
      return { does: 'delete range', range: scansOf(range), limit: prevKv ? ALL : 0 }
    }
    default:
      throw unserved('transaction within a transaction', 'A program of Decree has any number of conditions.')
  }
}

const ALL = Number.MAX_SAFE_INTEGER

function readOf(request: RangeRequest): Operation {
  const range: KeyRange = rangeOf(request.key, request.rangeEnd)
  if (typeof range === 'string') return { does: 'get', key: range }
  const limit = request.limit === 0n || isSorted(request) ? ALL : Number(request.limit)
  return { does: 'range', range: scansOf(range), limit: request.countOnly ? 0 : limit }
}

function putOf({ key, value, lease, prevKv, ignoreValue, ignoreLease }: PutRequest): Operation {
  if (ignoreValue && value.length > 0) throw valueProvided()
  if (ignoreLease && lease !== 0n) throw leaseProvided()
  return {
    does: 'put',
    key: keyOf(key),
    value: storedValue(value),
    lease: lease === 0n ? null : leaseKey(lease),
    needs: ignoreValue || ignoreLease,
    reads: prevKv || ignoreValue || ignoreLease,
    keepsValue: ignoreValue,
    keepsLease: ignoreLease,
  }
}

function checkPuts(operations: readonly Operation[]): void {
  const keys = operations.flatMap(({ does, key }) => (does === 'put' ? [key] : []))
  if (new Set(keys).size < keys.length) throw duplicateKey()
}

const SIGNS: { readonly [sign: number]: string } = {
  [Sign.EQUAL]: '=',
  [Sign.NOT_EQUAL]: '!',
  [Sign.LESS]: '<',
  [Sign.GREATER]: '>',
}

/** `absent`: what counts as the property of a key that does not exist; `unknown`: of one that lacks it. */
function comparisonOf({ key, rangeEnd, result, target, targetUnion }: Compare): Input {
  if (rangeEnd.length > 0) throw unserved('comparison of a range', 'Send a program with a loop over scan.')
  const given = targetUnion?.value ?? 0n
  const number = typeof given === 'bigint' ? given : 0n
  const about = { key: keyOf(key), sign: SIGNS[result] ?? '=' }
  switch (target) {
    case Target.CREATE:
      return { ...about, property: 'created', with: number, absent: 0, unknown: 1 }
    case Target.MOD:
      return { ...about, property: 'revision', with: number, absent: 0, unknown: 0 }
    case Target.LEASE:
      return { ...about, property: 'owner', with: number === 0n ? '' : leaseKey(number), absent: '', unknown: '' }
    case Target.VALUE:
      return {
        ...about,
        property: 'value',
        with: typeof given === 'bigint' ? Buffer.alloc(0) : given,
        absent: null,
        unknown: null,
      }
    default:
      return { ...about, property: 'version', with: number - 1n, absent: -1, unknown: -1 }
  }
}

function responseOf(
  header: TxnResponse['header'],
  operation: RequestOp | undefined,
  result: WireValue,
  reads: Reads,
): ResponseOp {
  const request = operation?.request
  switch (request?.$case) {
    case 'requestRange': {
      const { kvs, count } = entriesIn(request.value, result, reads)
      return { response: { $case: 'responseRange', value: { header, ...chosen(request.value, kvs, count) } } }
    }
    case 'requestPut': {
      const { key, prevKv } = request.value
      const before = prevKv ? foundEntry(keyOf(key), result, reads) : undefined
      return { response: { $case: 'responsePut', value: { header, prevKv: before } } }
    }
    case 'requestDeleteRange': {
      const { kvs, count } = entriesIn(request.value, result, reads)
      const prevKvs = request.value.prevKv ? kvs : []
      return { response: { $case: 'responseDeleteRange', value: { header, deleted: count, prevKvs } } }
    }
    default:
      return { response: undefined }
  }
}

/** The entries that an operation on one key or on a range has returned, and the number of all. */
function entriesIn(
  { key, rangeEnd }: Pick<RangeRequest, 'key' | 'rangeEnd'>,
  result: WireValue,
  reads: Reads,
): { readonly kvs: KeyValue[]; readonly count: bigint } {
  if (rangeEnd.length === 0) {
    const kvs = [foundEntry(keyOf(key), result, reads) ?? []].flat()
    return { kvs, count: BigInt(kvs.length) }
  }
  const [count, found] = listOf(result)
  const kvs = listOf(found).flatMap((pair) => {
    const [name, entry] = listOf(pair)
    return foundEntry(textIn(name), entry, reads) ?? []
  })
  return { kvs, count: intOf(count) }
}
