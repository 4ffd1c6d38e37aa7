import { existsSync } from 'node:fs'
import type { Module } from '../../../lang/module/module.ts'
import { escapeInvisible } from '../../../lang/tools/visible.ts'
import type { StoredIndex } from '../../admin/modules/indexes.ts'
import type { AdminModules } from '../../admin/modules/modules.ts'
import { describeOmission } from '../../admin/modules/omissions.ts'
import { describeUnreadable } from '../../admin/modules/verify.ts'
import { invalid } from '../../arguments.ts'
import type { CallOptions } from '../../session/call.ts'
import { progressFor } from '../command-result.ts'
import { compileFile, isError, partialModuleWarnings, readSource, reportProblems } from '../modules/check-file.ts'
import { showRisks } from '../modules/deploy.ts'
import {
  generate,
  generatedPaths,
  type OutputOptions,
  originOf,
  outputPath,
  recommendedPath,
} from '../modules/generated-files.ts'
import { showIndexProgress } from '../modules/indexes.ts'
import { checkReplaceable, writeFile } from '../modules/types.ts'
import { showChecked } from '../modules/verify.ts'
import { reportCommandFailure } from '../output.ts'
import type { Streams } from '../shared-options.ts'

/** The deployed version of each file. */
export type Versions = Map<string, { readonly name: string; readonly source: string }>

export interface ProjectOptions extends Pick<OutputOptions, 'out' | 'int'> {
  readonly encoding?: string
  /** Whether the command has started the node. Other applications may depend on an existing cluster. */
  readonly isLocal: boolean
  readonly waiting: CallOptions
}

/** Keeps the deployed modules, their indexes and their clients in line with the files. */
export class Project {
  readonly #modules: AdminModules
  readonly #versions: Versions
  readonly #options: ProjectOptions
  readonly #streams: Streams
  /** The module's name in each file, when it last compiled. */
  readonly #names = new Map<string, string>()
  /** The files that wait for another file to give up their module's name. */
  readonly #blocked = new Set<string>()

  constructor(modules: AdminModules, versions: Versions, options: ProjectOptions, streams: Streams) {
    this.#modules = modules
    this.#versions = versions
    this.#options = options
    this.#streams = streams
  }

  /** Handles a save. Prints any failure instead of throwing it. */
  async update(file: string): Promise<void> {
    this.#blocked.delete(file)
    try {
      await this.#build(file)
    } catch (error) {
      if (this.#options.waiting.signal?.aborted) return
      reportCommandFailure(error, false, this.#streams)
      this.#print(`save ${file} to try again`)
    }
    for (const other of [...this.#blocked])
      if (this.#rivalOf(other, this.#names.get(other)) === undefined) await this.update(other)
  }

  async #build(file: string): Promise<void> {
    if (!existsSync(file)) {
      this.#names.delete(file)
      return this.#print(`waiting for ${file}, which does not exist`)
    }
    const { module, problems } = await compileFile(file, this.#options.encoding, true)
    const shown = module ? problems.map((problem) => ({ ...problem, severity: 'warning' as const })) : problems
    reportProblems(shown, false, this.#streams)
    const before = await this.#deployedName(file)
    if (module === undefined && !problems.some(isError)) throw invalid('a module must begin with "module NAME;"')
    if (module === undefined)
      return this.#print(`${file} has errors; ${before ? 'the last good version stays' : 'it is not'} deployed`)
    const { name, source } = module
    this.#names.set(file, name)
    const rival = this.#rivalOf(file, name)
    if (rival !== undefined) {
      this.#blocked.add(file)
      throw invalid(`${rival} also declares the module ${name}`)
    }
    reportProblems(partialModuleWarnings(file, source), false, this.#streams)
    const { hash, previousHash, unusedIndexes = [] } = await this.#deploy(source)
    this.#versions.set(file, { name, source })
    try {
      // A client contains its programs, so it must not get ahead of the indexes that they read.
      this.#writeClients(file, module, before ?? name)
    } finally {
      await this.#removeIndexes(unusedIndexes)
      if (before && before !== name && !this.#rivalOf(file, before)) await this.#retire(before, source)
    }
    this.#print(`${name} is ${hash === previousHash ? 'valid, and already deployed' : 'deployed'}`)
  }

  /** After a restart, the generated client reveals under which name the file was last deployed. */
  async #deployedName(file: string): Promise<string | undefined> {
    const name = this.#versions.has(file)
      ? undefined
      : (originOf(this.#clientPath(file)) ?? originOf(`${file}.ts`))?.name
    const stored = name === undefined ? null : await this.#modules.get(name, this.#options.waiting)
    if (stored !== null) this.#versions.set(file, stored)
    return this.#versions.get(file)?.name
  }

  #clientPath(file: string): string {
    return this.#options.out ?? recommendedPath(file)
  }

  #rivalOf(file: string, name: string | undefined): string | undefined {
    return [...this.#names].find(([other, each]) => other !== file && each === name && !this.#blocked.has(other))?.[0]
  }

  async #deploy(source: string) {
    const { isLocal, waiting } = this.#options
    const progress = progressFor({}, this.#streams.stderr)
    const display = { onProgress: showChecked(progress), onIndexProgress: showIndexProgress(progress) }
    const options = { ...waiting, ...display, allowBreaking: true, allowUnreadable: isLocal, noteWarnings: false }
    const onRisks = (risks: readonly string[]) => showRisks(risks, progress, this.#streams)
    const deployment = await this.#modules.deploy(source, { ...options, onRisks }).finally(progress.clear)
    const { name, unreadable, builtIndexes = [], omissions = [] } = deployment
    if (unreadable) this.#streams.stderr.write(`warning: ${describeUnreadable(name, unreadable)}\n`)
    for (const index of builtIndexes) this.#print(`the index ${name}.${index} is built`)
    for (const omission of omissions) this.#print(describeOmission(omission))
    return deployment
  }

  /** Each existing file keeps its options. An unchanged file is not touched, because that would reload the application. */
  #writeClients(file: string, module: Module, formerName: string): void {
    if (module.programs.length === 0) return
    const { out, int } = this.#options
    const requested = outputPath(file, module, { out: this.#clientPath(file) })
    const existing = generatedPaths(file, { name: formerName }, [])
    const isServed = out === undefined && existing.some((path) => !path.endsWith('.json'))
    if (!isServed) checkReplaceable(requested, [])
    for (const path of isServed ? existing : [requested, ...existing]) {
      const content = generate(module, { openapi: path.endsWith('.json'), ...originOf(path), ...(int && { int }) })
      if (existsSync(path) && readSource(path) === content) continue
      writeFile(path, content)
      this.#print(`wrote ${path}`)
    }
  }

  /** Removes the module that has been renamed. Its unique indexes would otherwise stay in effect. */
  async #retire(name: string, successor: string): Promise<void> {
    const { isLocal, waiting } = this.#options
    if (!isLocal) return this.#print(`${name} stays deployed; to remove it, run decree-client modules remove ${name}`)
    const indexes = await this.#modules.listIndexes(waiting)
    if (await this.#modules.remove(name, waiting)) this.#print(`${name} is removed`)
    await this.#removeIndexes(indexes.filter(({ modules }) => String(modules) === name))
    // The indexes that both modules declared can take their new names only now.
    await this.#deploy(successor)
  }

  async #removeIndexes(indexes: readonly StoredIndex[]): Promise<void> {
    for (const { id, name, description } of indexes)
      if (await this.#modules.removeIndex(id, this.#options.waiting))
        this.#print(`the index ${name} (${description}) is removed`)
  }

  #print(line: string): void {
    this.#streams.stdout.write(`${escapeInvisible(line)}\n`)
  }
}
