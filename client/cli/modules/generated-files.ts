import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs'
import { join, parse, resolve } from 'node:path'
import type { Module } from '../../../lang/module/module.ts'
import { fileError, type Problem, readSource } from './check-file.ts'
import { openApiOf } from './openapi.ts'
import { type TypeScriptOptions, typeScriptOf, typeScriptOrigin } from './typescript.ts'
import { withoutLiveCode } from './typescript-live.ts'
import { withCurrentKeyType, withoutBrands } from './typescript-support.ts'

/** The options of the `types` command. */
export interface OutputOptions extends TypeScriptOptions {
  readonly openapi?: boolean
  /** The output path, in which `{name}` stands for the module's name. */
  readonly out?: string
}

export function generate(module: Module, options: OutputOptions): string {
  return options.openapi ? `${JSON.stringify(openApiOf(module), null, 2)}\n` : typeScriptOf(module, options)
}

export function outputPath(file: string, { name }: Pick<Module, 'name'>, { openapi, out }: OutputOptions): string {
  return out?.replaceAll('{name}', name) ?? `${file}${openapi ? '.openapi.json' : '.ts'}`
}

/** Returns the module's name and the options with which a file was generated, or undefined if it was not generated. */
export function originOf(path: string): (OutputOptions & { readonly name: string | undefined }) | undefined {
  if (!existsSync(path) || !statSync(path).isFile()) return undefined
  const text = readFileSync(path, 'utf8').trimStart()
  const name = /^\{\s*"openapi": "3.1.0",\s*"info": \{\s*"title": "(\w+)".*"\/v1\/call\/\1\./s.exec(text)?.[1]
  return name === undefined ? typeScriptOrigin(text) : { name, openapi: true }
}

/**
 * Lists the generated files of a module. For `bank.decree`, these are the files in `outs`, the default files that exist,
 * and any other `bank.*` in the same directory that was generated from the module.
 */
export function generatedPaths(file: string, module: Pick<Module, 'name'>, outs: readonly string[]): readonly string[] {
  const { dir, name } = parse(file)
  const defaults = [false, true].map((openapi) => outputPath(file, module, { openapi }))
  const siblings = readdirSync(resolve(dir))
    .filter((each) => each.startsWith(`${name}.`) && /\.([cm]?ts|json)$/.test(each))
    .map((each) => join(dir, each))
    .filter((path) => originOf(path)?.name === module.name && !path.includes('.decree.', dir.length))
  const paths = [...siblings, ...outs.map((out) => outputPath(file, module, { out })), ...defaults.filter(existsSync)]
  return [...new Map(paths.map((path) => [resolve(path), path])).values()]
}

/** Reports the generated files of a module that are out of date. */
export function outdatedFiles(file: string, module: Module, outs: readonly string[]): readonly Problem[] {
  return generatedPaths(file, module, outs).flatMap((path) => {
    const options: OutputOptions = originOf(path) ?? { openapi: path.endsWith('.json') }
    const exists = existsSync(path)
    const current = withoutBrands(generate(module, options))
    if (exists && [current, withoutLiveCode(current)].includes(withoutBrands(withCurrentKeyType(readSource(path)))))
      return []
    const flags = [
      options.openapi && '--openapi',
      options.int && '--int number',
      path !== outputPath(file, module, options) && `--out ${path}`,
    ]
    const command = ['decree-client types', ...flags.filter(Boolean), file].join(' ')
    return fileError(path, `this file is ${exists ? 'out of date' : 'missing'}; run: ${command}`)
  })
}
