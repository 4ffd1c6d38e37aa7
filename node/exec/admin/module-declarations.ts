// Reduces a stored module to the declarations of its data, which a mirror may read without an administrator's token.
import { SourceTextError } from '../../../lang/errors.ts'
import { Lru } from '../../../lang/lru.ts'
import { borrow, declarationsOf } from '../../../lang/module/borrow.ts'
import type { Value } from '../../../lang/value.ts'
import { decodeModule, encodeModule } from '../../codec/modules.ts'

/** By the module's hash, because each mirror asks every few seconds. */
const cache = new Lru<Uint8Array>(8 * 1024 * 1024)

/** Omits the programs, the comments, and the constants that only programs use. */
export function withOnlyDeclarations(stored: Value): Uint8Array {
  const { name, hash, deployedMs, source } = decodeModule(stored)
  const empty = { name, hash, deployedMs, programs: [], description: '', indexes: [] }
  const encoded = cache.get(hash) ?? encodeModule({ ...empty, source: declarationsIn(source) })
  cache.add(hash, encoded, encoded.byteLength)
  return encoded
}

function declarationsIn(source: string): string {
  try {
    const all = declarationsOf(source)
    const data = all.filter(({ kind }) => kind !== 'program' && kind !== 'const')
    const constants = all.filter(({ kind }) => kind === 'const')
    const mentioned = data.flatMap(({ words }) => words.filter((_, at) => words[at + 1] !== ':'))
    return [...data, ...borrow(constants, mentioned)].map(({ words }) => words.join(' ')).join('\n')
  } catch (error) {
    // The leader does not check a module's source. The client reports the empty one.
    if (error instanceof SourceTextError) return ''
    throw error
  }
}
