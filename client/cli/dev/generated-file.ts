import { existsSync } from 'node:fs'
import type { Module } from '../../../lang/module/module.ts'
import { readSource } from '../modules/check-file.ts'
import { generate, type OutputOptions, originOf } from '../modules/generated-files.ts'
import { checkReplaceable, writeFile } from '../modules/types.ts'

/** A generated file of a deployed module. */
export class GeneratedFile {
  readonly path: string
  readonly #module: Module
  readonly #int: OutputOptions['int']
  #options: OutputOptions
  #content: string | undefined

  constructor(path: string, module: Module, int: OutputOptions['int']) {
    this.path = path
    this.#module = module
    this.#int = int
    this.#options = { openapi: path.endsWith('.json') }
  }

  /**
   * Writes the file with the options that it last had, and returns whether that was necessary. An unchanged file is not
   * touched, because that would reload the application.
   */
  update(): boolean {
    const found = existsSync(this.path) ? readSource(this.path) : null
    if (found === this.#content) return false
    if (this.#content !== undefined) checkReplaceable(this.path, [])
    this.#options = { ...this.#options, ...originOf(this.path), ...(this.#int && { int: this.#int }) }
    this.#content = generate(this.#module, this.#options)
    if (found !== this.#content) writeFile(this.path, this.#content)
    return found !== this.#content
  }
}
