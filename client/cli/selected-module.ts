import {
  type Located,
  type PreparedProgram,
  prepareProgram,
  type SelectedModule,
  selectModule,
  unknownFunctionIn,
} from '../../lang/tools/selected-module.ts'
import type { ClusterAccess } from '../admin/fetch-status.ts'
import { modulesOf } from '../admin/modules/transports.ts'
import { invalid } from '../arguments.ts'
import { DecreeError, type Note } from '../errors.ts'
import type { Parameters } from '../program/program.ts'
import { convertLanguageErrors } from '../program/tools.ts'
import type { CallOptions, ProgramResult } from '../session/call.ts'
import { readSource } from './modules/check-file.ts'

/** Limits how long the search for a declaration can delay an error message. */
const SEARCH_MS_MAX = 3_000

/** Loads the module for `--module` or `.use`: a deployed module by its name, or else a file or directory. */
export async function loadModule(name: string, access: ClusterAccess, options: CallOptions): Promise<SelectedModule> {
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
 * Returns advice to select a module, if `error` may be due to the lack of one. `command` is `.use` or `--module`. The
 * caller must have no module selected.
 */
export async function adviseOnModule(
  error: DecreeError,
  typed: string,
  command: string,
  access: ClusterAccess,
): Promise<string | undefined> {
  const unknown = unknownFunctionIn(error.message, typed)
  if (unknown === undefined) return undefined
  // Only administrators can read modules, and a failure must not hide the program's error.
  const module = await findDeclaringModule(unknown.name, access).catch(() => undefined)
  if (module !== undefined) return `the module ${module} declares ${unknown.name}; select it with ${command} ${module}`
  if (unknown.hasSuggestion) return undefined
  return `if a module declares ${unknown.name}, select it with ${command} NAME or ${command} ./FILE`
}

async function findDeclaringModule(declared: string, access: ClusterAccess): Promise<string | undefined> {
  const modules = modulesOf({ ...access, signal: AbortSignal.timeout(SEARCH_MS_MAX) })
  for (const { name } of await modules.list()) {
    const { declarations } = selectModule((await modules.get(name))?.source ?? '')
    if (declarations.some((each) => each.name === declared && each.kind !== 'type')) return name
  }
  return undefined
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
