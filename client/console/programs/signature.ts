import type { Field } from '../../../lang/ast.ts'
import { isModule } from '../../../lang/parse/header.ts'
import { fetchApi, Problem } from '../api/ask.ts'
import { callLanguageWorker } from '../language/language.ts'
import { parseCall } from './arguments.ts'

/**
 * Finds the parameters of the program that a call or a module runs. Returns undefined for bare statements, for an invalid
 * module, and if the token may not read the deployed one. Throws if no such program is deployed.
 */
export async function findParameters(text: string): Promise<readonly Field[] | undefined> {
  const [module, program] = parseCall(text)?.name.split('.') ?? []
  const source = module === undefined ? isModule(text) && text : await readSource(module)
  const found = source && (await callLanguageWorker('parametersOf', source, program))
  if (!found || found.is === 'wrong') return undefined
  if (found.value === undefined && program) throw new Error(`The module ${module} exports no program ${program}.`)
  return found.value
}

async function readSource(module: string): Promise<string | undefined> {
  try {
    return (await (await fetchApi(`v1/modules/${module}`)).json()).source
  } catch (error) {
    if (error instanceof Problem && error.status === 403) return undefined
    throw error
  }
}
