import { existsSync, realpathSync } from 'node:fs'
import { deploymentProblem } from '../../admin/modules/modules.ts'
import type { Define, Streams } from '../shared-options.ts'
import { compileFile, fileError, type Problem, readSource, reportProblems } from './check-file.ts'
import { GENERATORS } from './types.ts'

/** Registers the `check` command. */
export function addCheckCommand(define: Define, streams: Streams): void {
  const description =
    'checks modules and programs without a cluster, and verifies that their generated files are up to date'
  define('check <files...>', description, async ({ encoding, json }, files) => {
    const problems: Problem[] = []
    const declared = new Map<string, string>()
    for (const file of files) problems.push(...(await checkFile(file, encoding, declared)))
    return reportProblems(problems, json, streams)
  })
}

/** Checks one file. `declared` maps the name of each module seen so far to its file, and is updated. */
async function checkFile(
  file: string,
  encoding: string | undefined,
  declared: Map<string, string>,
): Promise<readonly Problem[]> {
  const { module, problems } = await compileFile(file, encoding)
  if (module === undefined) return problems
  const first = declared.get(module.name) ?? file
  declared.set(module.name, first)
  if (first !== file && realpathSync(first) !== realpathSync(file)) {
    return [fileError(file, `${first} also declares the module ${module.name}; deploying one would replace the other`)]
  }
  const problem = deploymentProblem(module, module.source)
  if (problem !== undefined) return [fileError(file, problem)]
  return Object.values(GENERATORS)
    .filter(({ suffix, generate }) => existsSync(file + suffix) && readSource(file + suffix) !== generate(module))
    .map(({ suffix, command }) => fileError(file + suffix, `this file is out of date; run: ${command} ${file}`))
}
