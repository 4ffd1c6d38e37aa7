import { SourceTextError } from '../errors.ts'
import { limits } from '../limits.ts'
import { splitDeclarations } from '../parse/declarations.ts'
import { isModule, skipSpace } from '../parse/header.ts'
import { scan } from '../parse/scan.ts'

/** The name under which the prompt and the console run statements with a module's declarations. */
export const AD_HOC_PROGRAM = 'adHocProgram'

/**
 * If the text is a stored program call such as `call bank.transfer`, returns the program's name (`bank.transfer`).
 * Otherwise returns undefined.
 */
export function calledName(text: string): string | undefined {
  if (text.length > limits.programBytesMax) return undefined
  const start = skipSpace(text, 0)
  if (!text.startsWith('call', start)) return undefined
  QUALIFIED_NAME.lastIndex = skipSpace(text, start + 'call'.length)
  const name = QUALIFIED_NAME.exec(text)?.[0]
  if (name === undefined) return undefined
  const next = skipSpace(text, QUALIFIED_NAME.lastIndex)
  const end = text[next] === ';' ? skipSpace(text, next + 1) : next
  return end === text.length ? name : undefined
}

const NAME = `[A-Za-z_]\\w{0,${limits.nameLengthMax - 1}}`
const QUALIFIED_NAME = new RegExp(`\\b${NAME}\\.${NAME}`, 'y')

/**
 * Returns the name of the program that `text` would run, without parsing the text. For a `call`, this is the stored
 * program's name. For a module, it is the name of the only exported program. Returns undefined if the text is neither a
 * call nor a module.
 */
export function programName(text: string): string | undefined {
  if (text.length > limits.programBytesMax) return undefined
  if (!isModule(text)) return calledName(text)
  const tokens: string[] = []
  try {
    scan(text, { token: (start, end) => tokens.push(text.slice(start, end)) })
  } catch (error) {
    if (error instanceof SourceTextError) return undefined
    throw error
  }
  const [entry, other] = splitDeclarations(tokens).filter(({ kind, hasModifier }) => kind === 'program' && hasModifier)
  // The text has not been parsed, so the names may be invalid (e.g. `module 42`). Let `calledName` check them.
  return entry && !other ? calledName(`call ${tokens[1]}.${tokens[entry.nameAt] ?? ''}`) : undefined
}
