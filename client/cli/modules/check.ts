import { realpathSync } from 'node:fs'
import { deploymentProblem } from '../../admin/modules/modules.ts'
import type { Define, SharedOptions, Streams } from '../shared-options.ts'
import { compileFile, fileError, type Problem, reportProblems } from './check-file.ts'
import { outdatedFiles } from './generated-files.ts'

interface CheckOptions extends SharedOptions {
  readonly out?: readonly string[]
}

export function addCheckCommand(define: Define, streams: Streams): void {
  const description =
    'checks modules (files or directories) and programs without a cluster, and verifies that their generated files are up to date'
  define<CheckOptions>('check <files...>', description, async (options, files) => {
    const problems: Problem[] = []
    const declared = new Map<string, string>()
    for (const file of files) problems.push(...(await checkFile(file, options, declared)))
    return reportProblems(problems, options.json, streams)
  }).option('--out <file>', 'also verify this file from types --out (repeatable)', (path, paths: string[] = []) => [
    ...paths,
    path,
  ])
}

/** Checks one file. `declared` maps the name of each module seen so far to its file, and is updated. */
async function checkFile(
  file: string,
  { encoding, out = [] }: CheckOptions,
  declared: Map<string, string>,
): Promise<readonly Problem[]> {
  const { module, problems } = await compileFile(file, encoding, true)
  if (module === undefined) return problems
  const first = declared.get(module.name) ?? file
  declared.set(module.name, first)
  if (first !== file && realpathSync(first) !== realpathSync(file)) {
    return [
      ...problems,
      fileError(
        file,
        `${first} also declares the module ${module.name}; deploying one would replace the other. If they belong together, pass their directory`,
      ),
    ]
  }
  const problem = deploymentProblem(module, module.source)
  return [...problems, ...(problem === undefined ? outdatedFiles(file, module, out) : [fileError(file, problem)])]
}
