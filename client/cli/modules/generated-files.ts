import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs'
import { basename, dirname, join, parse, resolve } from 'node:path'
import type { Module } from '../../../lang/module/module.ts'
import { isDirectory } from '../../program/module-files.ts'
import { fileError, type Problem, readSource } from './check-file.ts'
import { openApiOf } from './openapi.ts'
import { isCurrentForOtherRelease, type TypeScriptOptions, typeScriptOf, typeScriptOrigin } from './typescript.ts'

/** The options of the `types` command. */
export interface OutputOptions extends TypeScriptOptions {
  readonly openapi?: boolean
  /** The output path, in which `{name}` stands for the module's name. */
  readonly out?: string
}

export function generate(module: Module, options: OutputOptions): string {
  return options.openapi ? `${JSON.stringify(openApiOf(module), null, 2)}\n` : typeScriptOf(module, options)
}

export function outputPath(source: string, { name }: Pick<Module, 'name'>, { openapi, out }: OutputOptions): string {
  if (out !== undefined) return out.replaceAll('{name}', name)
  if (openapi) return `${isDirectory(source) ? stemsOf(source)[0] : source}.openapi.json`
  const recommended = recommendedPath(source)
  return isDirectory(source) || originOf(recommended)?.name === name ? recommended : `${source}.ts`
}

/** The original default, such as `app.decree.ts`, makes bundlers resolve an import to the module itself. */
export function recommendedPath(source: string): string {
  const paths = stemsOf(source).map((stem) => `${stem}.gen.ts`)
  return paths.find(existsSync) ?? String(paths[0])
}

/** How the paths of generated files can begin. They belong beside a directory, unless it is given as `.` or `..`. */
function stemsOf(source: string): readonly string[] {
  if (!isDirectory(source)) return [join(dirname(source), parse(source).name)]
  const name = basename(resolve(source))
  const stems = [join(source, '..', name), join(source, name)]
  return basename(source) === name ? stems : stems.reverse()
}

/** Returns the module's name and the options with which a file was generated, or undefined if it was not generated. */
export function originOf(path: string): (OutputOptions & { readonly name: string | undefined }) | undefined {
  if (!existsSync(path) || !statSync(path).isFile()) return undefined
  const text = readFileSync(path, 'utf8').trimStart()
  const name = /^\{\s*"openapi": "3.1.0",\s*"info": \{\s*"title": "(\w+)".*"\/v1\/call\/\1\./s.exec(text)?.[1]
  return name === undefined ? typeScriptOrigin(text) : { name, openapi: true }
}

/**
 * Lists the generated files of a module. For `bank.decree` or `bank/`, these are the files in `outs`, the default files that exist,
 * and any other `bank.*` in the same directory that was generated from the module.
 */
export function generatedPaths(file: string, module: Pick<Module, 'name'>, outs: readonly string[]): readonly string[] {
  const defaults = isDirectory(file) ? [] : [`${file}.ts`, `${file}.openapi.json`]
  const siblings = stemsOf(file).flatMap((stem) =>
    readdirSync(dirname(stem))
      .filter((each) => each.startsWith(`${basename(stem)}.`) && /\.([cm]?ts|json)$/.test(each))
      .filter((each) => isDirectory(file) || !each.includes('.decree.'))
      .map((each) => join(dirname(stem), each))
      .filter((path) => originOf(path)?.name === module.name),
  )
  const paths = [...siblings, ...outs.map((out) => outputPath(file, module, { out })), ...defaults.filter(existsSync)]
  return [...new Map(paths.map((path) => [resolve(path), path])).values()]
}

/** Reports the generated files of a module that are out of date. */
export function outdatedFiles(file: string, module: Module, outs: readonly string[]): readonly Problem[] {
  return generatedPaths(file, module, outs).flatMap((path) => {
    const options: OutputOptions = originOf(path) ?? { openapi: path.endsWith('.json') }
    const exists = existsSync(path)
    const text = exists ? readSource(path) : ''
    if (text === generate(module, options) || isCurrentForOtherRelease(text, module)) return []
    const flags = [
      options.openapi && '--openapi',
      options.int && `--int ${options.int}`,
      path !== `${file}${options.openapi ? '.openapi.json' : '.ts'}` && `--out ${path}`,
    ]
    const command = ['decree-client types', ...flags.filter(Boolean), file].join(' ')
    return fileError(path, `this file is ${exists ? 'out of date' : 'missing'}; run: ${command}`)
  })
}
