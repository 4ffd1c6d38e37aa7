import {
  type Located,
  type PreparedProgram,
  type SelectedModule,
  selectModule,
} from '../../lang/tools/selected-module.ts'
import type { ClusterAccess } from '../admin/fetch-status.ts'
import { modulesOf } from '../admin/modules/transports.ts'
import { invalid } from '../arguments.ts'
import { DecreeError } from '../errors.ts'
import type { Parameters } from '../program/program.ts'
import { convertLanguageErrors } from '../program/tools.ts'
import type { CallOptions, ProgramResult } from '../session/call.ts'
import { readSource } from './modules/check-file.ts'

/** Loads the module for `--module` or `.use`: a deployed module by its name, or else a file or directory. */
export async function loadModule(name: string, access: ClusterAccess, options: CallOptions): Promise<SelectedModule> {
  if (!/^\w+$/.test(name)) {
    const source = readSource(name)
    const { dataModelOf } = await import('../../lang/module/data-model.ts')
    if (convertLanguageErrors(() => dataModelOf(source)) === undefined) throw invalid(`${name} is not a module`)
    return selectModule(source)
  }
  const advice = `to use a file or directory, pass a path such as ./${name}`
  const deployed = await modulesOf(access)
    .get(name, options)
    .catch((error: unknown) => {
      if (!(error instanceof DecreeError) || error.code !== 'not_allowed') throw error
      throw new DecreeError(error.code, `only an administrator can read a deployed module; ${advice}`, { cause: error })
    })
  if (deployed === null) throw invalid(`no module ${name} is deployed; ${advice}`)
  return selectModule(deployed.source)
}

/** Runs a prepared program through `execute`. Its notes and errors refer to the text that the user typed. */
export async function runPrepared(
  program: PreparedProgram,
  parameters: Parameters,
  execute: (text: string, parameters: Parameters) => Promise<ProgramResult>,
): Promise<ProgramResult> {
  const renamed = Object.entries(parameters).map(([name, value]) => [program.parameterPrefix + name, value])
  const response = await execute(program.text, Object.fromEntries(renamed)).catch((error: unknown) => {
    throw locateError(error, program)
  })
  for (const note of response.value.notes?.notes ?? []) Object.assign(note, locateNote(note, program))
  const { usage } = response.value
  if (usage?.abortedAt)
    Object.assign(usage.abortedAt, locateNote({ message: '', position: usage.abortedAt }, program).position)
  return response
}

/** Makes a prepared program's error refer to the text that the user typed. */
export function locateError(error: unknown, program: PreparedProgram): unknown {
  if (!(error instanceof DecreeError) || program.parameterPrefix === '') return error
  const { message, position } = program.locate(error)
  const notes = error.notes?.map((note) => locateNote(note, program))
  return new DecreeError(error.code, message, { ...error, position, notes, cause: error.cause })
}

/** A note needs a position, so one about a borrowed declaration points to the start of the program. */
function locateNote(note: Located, program: PreparedProgram) {
  const { message, position = { line: 1, column: 1 } } = program.locate(note)
  return { message, position }
}
