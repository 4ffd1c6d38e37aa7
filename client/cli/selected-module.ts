import {
  type Located,
  type PreparedProgram,
  prepareProgram,
  type SelectedModule,
  selectModule,
} from '../../lang/tools/selected-module.ts'
import type { ClusterAccess } from '../admin/fetch-status.ts'
import { modulesOf } from '../admin/modules/transports.ts'
import { invalid } from '../arguments.ts'
import { DecreeError, type Note } from '../errors.ts'
import type { Parameters } from '../program/program.ts'
import { convertLanguageErrors } from '../program/tools.ts'
import type { CallOptions, ProgramResult } from '../session/call.ts'
import { readSource, warnAboutIgnoredFiles } from './modules/check-file.ts'
import type { OutputStream } from './shared-options.ts'

/** Loads the module for `--module` or `.use`: a deployed module by its name, or else a file or directory. */
export async function loadModule(
  name: string,
  access: ClusterAccess,
  options: CallOptions,
  stderr: OutputStream,
): Promise<SelectedModule> {
  if (isPath(name)) warnAboutIgnoredFiles(stderr, name)
  const source = await loadSource(name, access, options)
  if (isPath(name)) {
    const { dataModelOf } = await import('../../lang/module/data-model.ts')
    if (convertLanguageErrors(() => dataModelOf(source)) === undefined) throw invalid(`${name} is not a module`)
  }
  return selectModule(source)
}

export function isPath(nameOrPath: string): boolean {
  return !/^\w+$/.test(nameOrPath)
}

/** Returns the source of a deployed module, or of a module's file or directory, without parsing it. */
export async function loadSource(name: string, access: ClusterAccess, options: CallOptions): Promise<string> {
  if (isPath(name)) return readSource(name)
  const advice = `to use a file or directory, pass a path such as ./${name}`
  const deployed = await modulesOf(access)
    .get(name, options)
    .catch((error: unknown) => {
      if (!(error instanceof DecreeError) || error.code !== 'not_allowed') throw error
      throw new DecreeError(error.code, `only an administrator can read a deployed module; ${advice}`, { cause: error })
    })
  if (deployed === null) throw invalid(`no module ${name} is deployed; ${advice}`)
  return deployed.source
}

/**
 * Checks the typed program against the selected module, if any, and runs it through `execute`. Returns the response and
 * the text that was sent. Notes and errors refer to the typed text.
 */
export async function runTyped(
  typed: string,
  module: SelectedModule | undefined,
  parameters: Parameters,
  execute: (text: string, parameters: Parameters) => Promise<ProgramResult>,
): Promise<{ readonly response: ProgramResult; readonly sent: string }> {
  const program = prepareProgram(typed, module)
  if (program.verbatim === undefined) return { response: await execute(typed, parameters), sent: typed }
  const { checkStatements } = await import('../../lang/tools/check-statements.ts')
  const { notes, rejection } = convertLanguageErrors(() => checkStatements(typed, module))
  if (rejection !== undefined) throw new DecreeError('invalid_argument', rejection, { notes })
  // The node reports the lints again.
  const allNotes = (reported: readonly Located[] = []): Note[] => {
    const located = reported.map((note) => ({ ...note, ...locateNote(note, program) }))
    return [...notes.filter(({ message }) => !located.some((note) => note.message === message)), ...located]
  }
  const renamed = Object.entries(parameters).map(([name, value]) => [program.parameterPrefix + name, value])
  const response = await execute(program.text, Object.fromEntries(renamed)).catch((error: unknown) => {
    if (!(error instanceof DecreeError)) throw error
    const { message, position } = program.locate(error)
    throw new DecreeError(error.code, message, { ...error, position, notes: allNotes(error.notes), cause: error.cause })
  })
  Object.assign(response.value, { notes: { notes: allNotes(response.value.notes?.notes) } })
  const { usage } = response.value
  if (usage?.abortedAt)
    Object.assign(usage.abortedAt, locateNote({ message: '', position: usage.abortedAt }, program).position)
  return { response, sent: program.text }
}

/** A note needs a position, so one about a borrowed declaration points to the start of the program. */
function locateNote(note: Located, program: PreparedProgram) {
  const { message, position = { line: 1, column: 1 } } = program.locate(note)
  return { message, position }
}
