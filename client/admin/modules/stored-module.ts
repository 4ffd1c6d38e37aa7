import { abbreviate } from '../../../lang/diagnostics/abbreviate.ts'
import { invalid } from '../../arguments.ts'
import type { CallOptions } from '../../session/call.ts'
import { checkString } from './compile.ts'
import type { Send } from './indexes.ts'

/** Returns the stored module, if there is one, and the revision at which it was read. */
export async function readModule(send: Send, name: string, options: CallOptions) {
  checkString(name, 'the name of a module')
  const { modules, revision } = await send({ type: 'get', name }, options)
  return { current: modules[0], revision }
}

/** Enforces the option `ifHash`. Null stands for a module that is not deployed. */
export function checkHash(name: string, actual: string | null, expected: string | null | undefined): void {
  if (expected === undefined || expected === actual) return
  if (actual === null) throw invalid(`${name} is not deployed, so it does not have the expected hash`)
  if (expected === null) throw invalid(`${name} is already deployed, with the hash ${actual}`)
  throw invalid(`${name} has the hash ${actual}, not ${abbreviate(String(expected), actual.length)}`)
}
