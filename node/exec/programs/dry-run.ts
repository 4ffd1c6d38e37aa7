import type { BinaryWriter } from '@bufbuild/protobuf/wire'
import { type Guard, limits, type Written } from '../../../lang/index.ts'
import { HIDDEN_OWNER } from '../../../lang/keys.ts'
import { compareKeys } from '../../../lang/value-operations.ts'
import { type KeyChange, Rows } from '../../../proto/gen/decree/v1/store.ts'
import { encodedBy } from '../../../proto/wire/encode.ts'
import type { TokenGuard } from '../../access/index.ts'
import { withSubject } from '../../codec/result.ts'
import { writeValue } from '../../codec/value-writer.ts'
import { isInternalKey } from '../../shared/sorted-keys.ts'
import type { Layers } from '../pending/layers.ts'
import { entryBytes } from '../pending/patch-size.ts'
import { failed, type Result } from '../requests.ts'
import { type Execution, responseBytes } from './run-program.ts'

/**
 * Restricts a token to the keys that it may also read, because a dry run shows their entries. A stored program can
 * copy any key into its writes, so its caller must be able to read all keys.
 */
export function dryRunGuard(guard: TokenGuard): TokenGuard {
  return {
    ...guard,
    mayWrite: (key) => guard.mayWrite(key) && guard.mayRead(key),
    mayCall: (name) => guard.mayCall(name) && guard.mayScan(''),
  }
}

const NEEDS_READ_ACCESS =
  'a dry run also needs the right to read the keys that it writes, or all keys for a stored program.'

export const PROFILE_NEEDS_ADMIN = failed('not_allowed', "a profile of a stored program needs an administrator's token")

const TOO_LARGE = withSubject(
  failed(
    'limit_exceeded',
    `the old and new values of a dry run exceed resultBytesMax, which is ${limits.resultBytesMax}`,
  ),
  'resultBytesMax',
)

/** Converts an execution to the result of a read, in which `rows` lists the writes and the entries that they replace. */
export function dryRunResult({ result, writes }: Execution, layers: Layers, guard: Guard | undefined): Result {
  if (result.type === 'failed' && result.code === 'not_allowed' && result !== PROFILE_NEEDS_ADMIN)
    return { ...result, message: `${result.message}\n${NEEDS_READ_ACCESS}` }
  if (result.type !== 'committed') return result
  const entries: KeyChange[] = []
  let bytes = responseBytes(result)
  for (const [key, written] of [...writes].sort(([a], [b]) => compareKeys(a, b))) {
    // Deleting an owner also deletes keys that the token may not read.
    if (isInternalKey(key) || guard?.mayRead(key) === false) continue
    const before = layers.replacedEntry(key) ?? { value: null, version: 0 }
    bytes += entryBytes(key, written.value, written.owner) + entryBytes('', before.value)
    const previous = changeOf('', before, guard)
    bytes += Buffer.byteLength(previous.owner)
    if (bytes > limits.resultBytesMax) return TOO_LARGE
    entries.push({ ...changeOf(key, written, guard), previous })
  }
  const write = (writer: BinaryWriter, revision: number) =>
    Rows.encode({ revision, entries, more: false, count: 0 }, writer)
  return { ...result, revision: layers.revision, rows: { bytes, write } }
}

function changeOf(key: string, { value, version, expiresMs = 0, owner = '' }: Written, guard?: Guard): KeyChange {
  return {
    key,
    value: value === null ? undefined : encodedBy((writer) => writeValue(writer, value)),
    version,
    revision: 0,
    created: 0,
    expiresMs,
    owner: owner !== '' && guard?.mayRead(owner) === false ? HIDDEN_OWNER : owner,
  }
}
