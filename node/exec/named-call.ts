import { calledName } from '../../lang/module/names.ts'
import { READ_ONLY_PREFIX, WRITE_PREFIX } from '../../proto/wire/modules.ts'

/** A request to run a stored program. */
export interface NamedCall {
  /** The qualified program name, for example `bank.transfer`. */
  readonly name: string
  readonly module: string
  /**
   * Whether the client has declared the call read-only. If not, we record the result so that a retry does not run the
   * program again.
   *
   * We cannot infer this flag from the program's code. A program that wrote data on the first attempt could be replaced
   * by a read-only program before the retry.
   */
  readonly isReadOnly: boolean
  /** Whether the client explicitly marked the call as a read or a write. Older clients do not. */
  readonly isDeclared: boolean
}

/** Parses the request text as a call to a stored program. Returns undefined if the text is an ordinary program. */
export function parseNamedCall(text: string): NamedCall | undefined {
  const isReadOnly = text.startsWith(READ_ONLY_PREFIX)
  const prefix = isReadOnly ? READ_ONLY_PREFIX : text.startsWith(WRITE_PREFIX) ? WRITE_PREFIX : ''
  const name = calledName(text.slice(prefix.length))
  if (name === undefined) return undefined
  return { name, module: name.slice(0, name.indexOf('.')), isReadOnly, isDeclared: prefix !== '' }
}
