import { existsSync } from 'node:fs'
import type { Define, Streams } from '../shared-options.ts'
import { compileFile, fileError, type Problem, readSource, reportProblems } from './check-file.ts'
import { GENERATORS } from './types.ts'

/** Registers the `check` command. */
export function addCheckCommand(define: Define, streams: Streams): void {
  const description =
    'checks modules and programs without a cluster, and verifies that their generated files are up to date'
  define('check <files...>', description, async ({ encoding, json }, files) => {
    const problems = await Promise.all(files.map((file) => checkFile(file, encoding)))
    return reportProblems(problems.flat(), json, streams)
  })
}

async function checkFile(file: string, encoding: string | undefined): Promise<readonly Problem[]> {
  const { module, problems } = await compileFile(file, encoding)
  if (module === undefined) return problems
  return Object.values(GENERATORS)
    .filter(({ suffix, generate }) => existsSync(file + suffix) && readSource(file + suffix) !== generate(module))
    .map(({ suffix, command }) => fileError(file + suffix, `this file is out of date; run: ${command} ${file}`))
}
