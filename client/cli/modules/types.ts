import type { Module } from '../../../lang/module/module.ts'
import { systemReason } from '../../admin/words.ts'
import { replaceFiles } from '../replace-files.ts'
import type { Define, SharedOptions, Streams } from '../shared-options.ts'
import { UsageError } from '../usage.ts'
import { compileFile, fileError, type Problem, reportProblems } from './check-file.ts'
import { openApiOf } from './openapi.ts'
import { typeScriptOf } from './typescript.ts'

/** The files that can be generated from a module. Each output path is the source path with `suffix` appended. */
export const GENERATORS = {
  typeScript: { suffix: '.ts', command: 'decree-client types', generate: typeScriptOf },
  openApi: {
    suffix: '.openapi.json',
    command: 'decree-client types --openapi',
    generate: (module: Module) => `${JSON.stringify(openApiOf(module), null, 2)}\n`,
  },
} as const

interface TypesOptions extends SharedOptions {
  readonly openapi?: boolean
}

/** Registers the `types` command. */
export function addTypesCommand(define: Define, streams: Streams): void {
  const description = 'writes FILE.ts, with a typed function for each exported program of the module in FILE'
  define<TypesOptions>('types <files...>', description, (options, files) => writeTypes(files, options, streams)).option(
    '--openapi',
    'write FILE.openapi.json instead, which describes calls of the deployed module over HTTP',
  )
}

async function writeTypes(
  files: readonly string[],
  { openapi, encoding, json }: TypesOptions,
  streams: Streams,
): Promise<0 | 1> {
  const { suffix, generate } = openapi ? GENERATORS.openApi : GENERATORS.typeScript
  const errors: Problem[] = []
  const written: string[] = []
  for (const file of files) {
    const { module, problems } = await compileFile(file, encoding)
    if (problems.some(({ severity }) => severity === 'error')) errors.push(...problems)
    else if (module === undefined) errors.push(fileError(file, 'a module must begin with "module NAME;"'))
    else if (module.programs.length === 0) errors.push(fileError(file, 'this module exports no programs'))
    else {
      writeFile(file + suffix, generate(module))
      written.push(file + suffix)
      if (!json) streams.stdout.write(`wrote ${file}${suffix}\n`)
    }
  }
  return reportProblems(errors, json, streams, { written })
}

function writeFile(path: string, content: string): void {
  try {
    replaceFiles([{ path, content }])
  } catch (error) {
    throw new UsageError(`${path} cannot be written: ${systemReason(error)}`)
  }
}
