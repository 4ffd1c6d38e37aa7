import type { DeclaredKey } from '../../../lang/ast.ts'
import { matchRecord } from '../../../lang/module/stored-records.ts'
import { escapeInvisible, quoted } from '../../../lang/tools/visible.ts'
import type { KeyChange } from '../../../proto/gen/decree/v1/store.ts'
import { DecreeError } from '../../errors.ts'
import type { CallOptions } from '../../session/call.ts'
import { AdminRejection } from '../leader-client.ts'
import { deployedKeys } from '../modules/compile.ts'
import type { AdminModules } from '../modules/modules.ts'
import { toLanguageValue } from '../modules/verify.ts'

/** A record that a migration writes, and that a deployed module cannot read. */
export interface UnreadableWrite {
  readonly module: string
  readonly key: string
  readonly problem: string
}

/** The declared keys by module. */
export type Readers = ReadonlyMap<string, readonly DeclaredKey[]>

/** Fetches the deployed modules that declare keys. Only an administrator may. */
export async function fetchReaders(modules: AdminModules, options: CallOptions): Promise<Readers | DecreeError> {
  const readers = new Map<string, readonly DeclaredKey[]>()
  const deployed = await modules.list(options).catch((error: unknown) => {
    if (error instanceof AdminRejection || DecreeError.from(error).code === 'not_allowed')
      return DecreeError.from(error)
    throw error
  })
  if (deployed instanceof DecreeError) return deployed
  for (const { name } of deployed) {
    const keys = await deployedKeys((await modules.get(name, options))?.source ?? '')
    if (keys.length > 0) readers.set(name, keys)
  }
  return readers
}

/** Checks one write of a dry run. A record that was already unreadable does not count. */
export function findUnreadable(
  readers: Readers,
  { key, value, previous }: Pick<KeyChange, 'key' | 'value'> & Partial<KeyChange>,
): readonly UnreadableWrite[] {
  return [...readers].flatMap(([module, keys]) => {
    const problemOf = (wire: KeyChange['value']) => wire && matchRecord(keys, key, () => toLanguageValue(wire))?.problem
    const problem = problemOf(value)
    return problem === undefined || problemOf(previous?.value) !== undefined ? [] : { module, key, problem }
  })
}

export function describeUnreadableWrites(writes: readonly UnreadableWrite[]): string {
  const lines = [
    'the migration makes records unreadable for a deployed module, including:',
    ...writes.map(({ module, key, problem }) => `  ${module} cannot read ${quoted(key)}: ${problem}`),
    'First deploy a version that accepts both shapes. See docs/changing-data.md.',
  ]
  return escapeInvisible(lines.join('\n'))
}
