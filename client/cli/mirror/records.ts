// Reads records with programs, which a comparison and the archive use in place of the watch.
import type { DeclaredKey } from '../../../lang/ast.ts'
import { declaredPrefix } from '../../../lang/key-parts.ts'
import type { WireValue } from '../../../proto/wire/wire-value.ts'
import { withinLimits } from '../../program/batches.ts'
import { programPages } from '../../program/pages.ts'
import { listOf, programOf, type Request, readsOf } from '../../program/requests.ts'
import type { ProgramResult } from '../../session/call.ts'
import { decodeValue, encodeValue, type Value } from '../../value.ts'
import { asBool, asInt, asString } from '../../wire/parts.ts'

export interface StoredRecord {
  readonly key: string
  readonly value: Value
  /** Unlike `value`, this distinguishes 4.0 from 4. */
  readonly wire: WireValue | undefined
  readonly revision: bigint
  /** Whether the record expires, has an owner, or owns other keys. */
  readonly isTied: boolean
}

/** The values come back as reads, because a result that contained them could exceed the limit on nesting. */
const programOver = (loop: string) => `found = [];
for ${loop} {
  e = entry(key);
  if e == null { continue; }
  get key;
  found = append(found, [key, e.revision, e.expires != null || e.owner != null || len(owned(key, "", 1)) > 0]);
}
return found;`

const READ_PAGE = programOver('key, value in scan $prefix after $after limit $limit')
const READ_KEYS = programOver('key in $keys')

function recordsOf(response: ProgramResult): readonly StoredRecord[] {
  const values = readsOf(response)
  return listOf(response.value.value).map((row) => {
    const [name, revision, isTied] = listOf(row)
    const key = asString(name) ?? ''
    return {
      key,
      value: decodeValue(values.get(key)),
      wire: values.get(key),
      revision: asInt(revision) ?? 0n,
      isTied: asBool(isTied) === true,
    }
  })
}

/** Yields the entries under a declaration's prefix. A page covers the keys above `after`, up to `last` unless that is null. */
export async function* scanRecords(request: Request, { parts }: DeclaredKey) {
  const prefix = encodeValue(declaredPrefix(parts), 'prefix')
  for await (const { response, after, last } of programPages((page) =>
    request(programOf(READ_PAGE, { prefix, ...page }, false)),
  ))
    yield { records: recordsOf(response), after, last }
}

/** Reads as many of the `keys` as one response can contain. `count` includes the absent ones. */
export async function readRecords(request: Request, keys: readonly string[]) {
  const [response, count] = await withinLimits(keys.length, (count) =>
    request(programOf(READ_KEYS, { keys: encodeValue(keys.slice(0, count), 'keys') }, false)),
  )
  return { records: recordsOf(response), count }
}
