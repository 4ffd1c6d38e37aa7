import { existsSync, mkdirSync } from 'node:fs'
import { dirname } from 'node:path'
import { Option } from 'commander'
import { systemReason } from '../../admin/words.ts'
import { isDirectory } from '../../program/module-files.ts'
import { replaceFiles } from '../replace-files.ts'
import type { Define, SharedOptions, Streams } from '../shared-options.ts'
import { UsageError } from '../usage.ts'
import { compileFile, fileError, isError, type Problem, partialModuleWarnings, reportProblems } from './check-file.ts'
import { generate, type OutputOptions, originOf, outputPath, recommendedPath } from './generated-files.ts'
import { INT_TYPES } from './typescript.ts'

type TypesOptions = SharedOptions & OutputOptions

export function addTypesCommand(define: Define, streams: Streams): void {
  const description = 'writes a typed function for each exported program of the module in each file or directory'
  define<TypesOptions>('types <files...>', description, (options, files) => writeTypes(files, options, streams))
    .option('--openapi', 'write FILE.openapi.json instead, which describes calls of the deployed module over HTTP')
    .option('--out <file>', "write this file instead; {name} stands for the module's name")
    .addOption(
      new Option('--int <type>', 'type ints as bigints, or as numbers and throw if a result is outside the safe range')
        .choices(INT_TYPES)
        .conflicts('openapi'),
    )
}

async function writeTypes(files: readonly string[], options: TypesOptions, streams: Streams): Promise<0 | 1> {
  const { encoding, json, out } = options
  const found: Problem[] = []
  const written: string[] = []
  const write = (path: string, content: string) => {
    writeFile(path, content)
    written.push(path)
    if (!json) streams.stdout.write(`wrote ${path}\n`)
  }
  for (const file of files) {
    const { module, problems } = await compileFile(file, encoding)
    found.push(...problems.filter(({ severity }) => severity !== 'note'))
    if (problems.some(isError)) continue
    if (module === undefined) found.push(fileError(file, 'a module must begin with "module NAME;"'))
    else if (module.programs.length === 0) found.push(fileError(file, 'this module exports no programs'))
    else {
      found.push(...partialModuleWarnings(file, module.source))
      const path = outputPath(file, module, options)
      const original = `${file}.ts`
      const recommended = recommendedPath(file)
      if (out !== undefined || isDirectory(file)) checkReplaceable(path, written)
      // `dev` may have written the recommended file, with options that the application depends on.
      const isAdopted = out === undefined && path === recommended
      write(path, generate(module, { ...(isAdopted && originOf(path)), ...options }))
      if (isAdopted && originOf(original)?.name === module.name) write(original, generate(module, options))
      if (out === undefined && path === original && !json)
        streams.stderr.write(`note: many bundlers cannot import ${path}; prefer --out ${recommended}\n`)
    }
  }
  return reportProblems(found, json, streams, { written })
}

export function checkReplaceable(path: string, written: readonly string[]): void {
  if (written.includes(path)) throw new UsageError(`two modules would be written to ${path}; use {name} in --out.`)
  if (existsSync(path) && originOf(path) === undefined) {
    throw new UsageError(`${path} is not a generated file; delete it, or choose another name.`)
  }
}

export function writeFile(path: string, content: string): void {
  try {
    mkdirSync(dirname(path), { recursive: true })
    replaceFiles([{ path, content }])
  } catch (error) {
    throw new UsageError(`${path} cannot be written: ${systemReason(error)}`)
  }
}
