import { abbreviate } from '../../lang/diagnostics/shown.ts'
import { calledName, programName } from '../../lang/module/names.ts'
import { checkObject, invalid } from '../arguments.ts'
import { copyError, DecreeError } from '../errors.ts'
import type { Parameters } from './program.ts'

/** One exported program of a module with the helpers that it needs, as `client types` generates it. */
export interface ModuleProgram {
  readonly text: string
}

/** Options of the function that `client types` generates for a module. */
export interface ModuleOptions {
  /** Calls the deployed module by name instead of sending each program's text. Default false. */
  readonly stored?: boolean | undefined
}

/**
 * Returns the program text to send for a call. A call by name is also sent as text, because servers that do not support
 * stored programs reject that text, whereas they would silently ignore a new protocol field. Throws `invalid_argument`.
 */
export function callText(program: string | ModuleProgram): string {
  if (typeof program !== 'string') {
    if (typeof program?.text === 'string') return program.text
    throw invalid('the name of a program must be a string, such as "bank.transfer"')
  }
  const text = `call ${program}`
  if (calledName(text) === program) return text
  throw invalid(`${JSON.stringify(abbreviate(program))} is not the name of a program, such as "bank.transfer"`)
}

/** Returns the arguments that are not undefined. Throws `invalid_argument` if `args` is not an object. */
export function definedArguments(args: object): Parameters {
  checkObject(args, 'the arguments')
  if (!Object.values(args).includes(undefined)) return args as Parameters
  return Object.fromEntries(Object.entries(args).filter(([, value]) => value !== undefined)) as Parameters
}

/** Adds the program's name to a `DecreeError`, if `text` is a named program. */
export function withProgramName(error: unknown, text: string): unknown {
  const program = programName(text)
  return error instanceof DecreeError && program !== undefined ? copyError(error, { program }) : error
}
