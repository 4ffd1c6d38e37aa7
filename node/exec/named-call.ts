import { calledName } from '../../lang/module/names.ts'
import { READ_ONLY_PREFIX, WRITE_PREFIX } from '../../proto/wire/modules.ts'

/** A request to run a stored program. */
export interface NamedCall {
  /** For example `bank.transfer`. */
  readonly name: string
  readonly module: string
  /**
   * Whether the client has ruled out writes. Only such a call may go unrecorded. The program cannot decide this, because a
   * deployment may replace it between two copies of the same request.
   */
  readonly isReadOnly: boolean
  /** Whether the client has declared the call as a read or a write. */
  readonly isDeclared: boolean
}

/** Returns undefined if the text is an ordinary program. */
export function parseNamedCall(text: string): NamedCall | undefined {
  const isReadOnly = text.startsWith(READ_ONLY_PREFIX)
  const prefix = isReadOnly ? READ_ONLY_PREFIX : text.startsWith(WRITE_PREFIX) ? WRITE_PREFIX : ''
  const name = calledName(text.slice(prefix.length))
  if (name === undefined) return undefined
  return { name, module: name.slice(0, name.indexOf('.')), isReadOnly, isDeclared: prefix !== '' }
}
