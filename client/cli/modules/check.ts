import { realpathSync } from 'node:fs'
import { findDisagreements } from '../../../lang/module/disagreements.ts'
import type { Module } from '../../../lang/module/module.ts'
import { deploymentProblem } from '../../admin/modules/compile.ts'
import type { Define, SharedOptions, Streams } from '../shared-options.ts'
import { compileFile, fileError, locate, type Problem, reportProblems } from './check-file.ts'
import { outdatedFiles } from './generated-files.ts'

interface CheckOptions extends SharedOptions {
  readonly out?: readonly string[]
  readonly strict?: boolean
}

/** The modules that have been checked, by name. */
type Declared = Map<string, { readonly file: string; readonly module: Module }>

export function addCheckCommand(define: Define, streams: Streams): void {
  const description =
    'checks modules (files or directories) and programs without a cluster, and verifies that their generated files are up to date'
  define<CheckOptions>('check <files...>', description, async (options, files) => {
    const problems: Problem[] = []
    const declared: Declared = new Map()
    for (const file of files) problems.push(...(await checkFile(file, options, declared)))
    return reportProblems(problems, options.json, streams)
  })
    .option('--out <file>', 'also verify this file from types --out (repeatable)', (path, paths: string[] = []) => [
      ...paths,
      path,
    ])
    .option('--strict', 'fail instead of warning if modules disagree about a key')
}

/** Checks one file, compares its module with the `declared` ones, and adds it to them. */
async function checkFile(
  file: string,
  { encoding, out = [], strict }: CheckOptions,
  declared: Declared,
): Promise<readonly Problem[]> {
  const { module, problems } = await compileFile(file, encoding, true)
  if (module === undefined) return problems
  const first = declared.get(module.name)?.file ?? file
  if (first !== file && realpathSync(first) !== realpathSync(file)) {
    return [
      ...problems,
      fileError(
        file,
        `${first} also declares the module ${module.name}; deploying one would replace the other. If they belong together, pass their directory`,
      ),
    ]
  }
  const disagreements = (declared.has(module.name) ? [] : [...declared.values()])
    .flatMap((other) => findDisagreements(module, other.module))
    .map(({ key, message }) => ({
      message,
      position: module.keyUses.get(key)?.position,
      rule: 'key-collision' as const,
    }))
  declared.set(module.name, { file: first, module })
  const problem = deploymentProblem(module, module.source)
  return [
    ...problems,
    ...locate(file, module.source, strict ? 'error' : 'warning', disagreements),
    ...(problem === undefined ? outdatedFiles(file, module, out) : [fileError(file, problem)]),
  ]
}
