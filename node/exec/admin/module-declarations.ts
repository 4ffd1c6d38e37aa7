// Reduces a stored module to the declarations of its data, which a mirror may read without an administrator's token.
import { SourceTextError } from '../../../lang/errors.ts'
import { Lru } from '../../../lang/lru.ts'
import { borrow, declarationsOf, forBorrowing } from '../../../lang/module/borrow.ts'
import type { Value } from '../../../lang/value.ts'
import { decodeModule, encodeModule } from '../../codec/modules.ts'

/** By the module's hash, because each mirror asks every few seconds. */
const cache = new Lru<Uint8Array>(8 * 1024 * 1024)

/** Omits the programs, the comments, and the types and constants that only programs use. */
export function withOnlyDeclarations(stored: Value): Uint8Array {
  const { name, hash, deployedMs, source } = decodeModule(stored)
  const empty = { name, hash: '', deployedMs, programs: [], description: '', indexes: [] }
  const encoded = cache.get(hash) ?? encodeModule({ ...empty, source: declarationsIn(source) })
  cache.add(hash, encoded, encoded.byteLength)
  return encoded
}

function declarationsIn(source: string): string {
  try {
    const declarations = declarationsOf(source).map(forBorrowing)
    const ofKind = (...kinds: string[]) => declarations.filter(({ kind }) => kinds.includes(kind))
    const own = ofKind('key', 'index')
    const mentioned = own.flatMap(({ words }) => words)
    const data = [...own, ...borrow(ofKind('type'), mentioned)]
    const defaults = data.flatMap(({ words }) => [...defaultsIn(words)])
    const constants = borrow(ofKind('const'), defaults)
    return [...declarations.slice(0, 1), ...data, ...constants].map(({ text }) => text).join('\n')
  } catch (error) {
    // The leader does not check a module's source. The client reports the empty one.
    if (error instanceof SourceTextError) return ''
    throw error
  }
}

/** Yields the words of the fields' defaults. Any other word may equal the name of a constant by chance. */
function* defaultsIn(words: readonly string[]): Iterable<string> {
  let depth = 0
  let defaultDepth = Number.POSITIVE_INFINITY
  for (const word of words) {
    if (depth >= defaultDepth) yield word
    if (depth === defaultDepth && (word === ',' || word === '}')) defaultDepth = Number.POSITIVE_INFINITY
    if (depth > 0 && word === '=') defaultDepth = depth
    depth += Number(word === '{' || word === '[') - Number(word === '}' || word === ']')
  }
}
