import { existsSync, readFileSync, rmSync } from 'node:fs'
import { join, relative, resolve } from 'node:path'
import type { Module } from '../../../lang/module/module.ts'
import { escapeInvisible } from '../../../lang/tools/visible.ts'
import type { StoredIndex } from '../../admin/modules/indexes.ts'
import type { AdminModules } from '../../admin/modules/modules.ts'
import { describeOmission } from '../../admin/modules/omissions.ts'
import { describeUnreadable } from '../../admin/modules/verify.ts'
import { invalid } from '../../arguments.ts'
import type { CallOptions } from '../../session/call.ts'
import { progressFor } from '../command-result.ts'
import { compileFile, isError, partialModuleWarnings, reportProblems } from '../modules/check-file.ts'
import { showRisks } from '../modules/deploy.ts'
import {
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
import { GeneratedFile } from './generated-file.ts'

/** Contains the local node's data. */
export const DIRECTORY = '.decree'
/** The file that records from which path `dev` has deployed a module to the local node. */
const recordOf = (name: string) => join(DIRECTORY, 'modules', name)
const recordedPath = (name: string) => (existsSync(recordOf(name)) ? readFileSync(recordOf(name), 'utf8') : undefined)

/** The deployed version of each file. */
export type Versions = Map<string, { readonly name: string; readonly source: string }>

export interface ProjectOptions extends Pick<OutputOptions, 'out' | 'int'> {
  readonly files: readonly string[]
  readonly encoding?: string
  /** Whether the command has started the node. Other applications may depend on an existing cluster. */
  readonly isLocal: boolean
  /** Accepts breaking signatures on an existing cluster too. */
  readonly allowBreaking?: boolean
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
  /** The generated files of each file that has been deployed. */
  readonly #generated = new Map<string, readonly GeneratedFile[]>()
  #hasCheckedLeftovers = false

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
      await this.#removeLeftovers()
    } catch (error) {
      if (this.#options.waiting.signal?.aborted) return
      this.#reportFailure(file, error)
    }
    for (const other of [...this.#blocked])
      if (this.#rivalOf(other, this.#names.get(other)) === undefined) await this.update(other)
  }

  get generatedPaths(): readonly string[] {
    return [...this.#generated.values()].flat().map(({ path }) => path)
  }

  /** Writes a generated file again if it was deleted or changed. Prints any failure instead of throwing it. */
  restore(path: string): void {
    for (const [file, all] of this.#generated) {
      try {
        if (existsSync(file) && all.find((each) => each.path === path)?.update()) this.#print(`wrote ${path}`)
      } catch (error) {
        this.#generated.set(
          file,
          all.filter((each) => each.path !== path),
        )
        this.#reportFailure(file, error)
      }
    }
  }

  #reportFailure(file: string, error: unknown): void {
    reportCommandFailure(error, false, this.#streams)
    this.#print(`save ${file} to try again`)
  }

  async #build(file: string): Promise<void> {
    if (!existsSync(file)) {
      this.#names.delete(file)
      this.#generated.delete(file)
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
    this.#generated.delete(file)
    const rival = this.#rivalOf(file, name)
    if (rival !== undefined) {
      this.#blocked.add(file)
      throw invalid(`${rival} also declares the module ${name}`)
    }
    reportProblems(partialModuleWarnings(file, source), false, this.#streams)
    const { hash, previousHash, unusedIndexes = [] } = await this.#deploy(source)
    this.#versions.set(file, { name, source })
    try {
      if (this.#options.isLocal && recordedPath(name) !== relative('.', file))
        writeFile(recordOf(name), relative('.', file))
      // A client contains its programs, so it must not get ahead of the indexes that they read.
      this.#generated.set(file, this.#writeClients(file, module, before ?? name))
    } finally {
      await this.#removeIndexes(unusedIndexes)
      if (before && before !== name && !this.#rivalOf(file, before)) await this.#retire(before, [source])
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
    const { isLocal, allowBreaking, waiting } = this.#options
    const progress = progressFor({}, this.#streams.stderr)
    const display = { onProgress: showChecked(progress), onIndexProgress: showIndexProgress(progress) }
    const onRisks = (risks: readonly string[]) => showRisks(risks, progress, this.#streams)
    const accepted = isLocal ? { allowBreaking: true, allowUnreadable: true, onRisks } : { allowBreaking }
    const options = { ...waiting, ...display, ...accepted, noteWarnings: false }
    const deployment = await this.#modules.deploy(source, options).finally(progress.clear)
    const { name, unreadable, builtIndexes = [], omissions = [] } = deployment
    if (unreadable) this.#streams.stderr.write(`warning: ${describeUnreadable(name, unreadable)}\n`)
    for (const index of builtIndexes) this.#print(`the index ${name}.${index} is built`)
    for (const omission of omissions) this.#print(describeOmission(omission))
    return deployment
  }

  #writeClients(file: string, module: Module, formerName: string): readonly GeneratedFile[] {
    if (module.programs.length === 0) return []
    const { out, int } = this.#options
    const requested = outputPath(file, module, { out: this.#clientPath(file) })
    const existing = generatedPaths(file, { name: formerName }, [])
    const isServed = out === undefined && existing.some((path) => !path.endsWith('.json'))
    if (!isServed) checkReplaceable(requested, [])
    const all = (isServed ? existing : [requested, ...existing]).map((path) => new GeneratedFile(path, module, int))
    for (const each of all) {
      // Two modules that restored the same file would overwrite each other forever.
      if (this.generatedPaths.includes(each.path)) checkReplaceable(each.path, this.generatedPaths)
      if (each.update()) this.#print(`wrote ${each.path}`)
    }
    return all
  }

  /**
   * Removes the modules that were renamed or deleted while the command was stopped. Waits until all files are deployed,
   * because a file with errors may declare any module.
   */
  async #removeLeftovers(): Promise<void> {
    const { files, isLocal, waiting } = this.#options
    const present = files.filter(existsSync)
    if (!isLocal || this.#hasCheckedLeftovers || !present.every((file) => this.#generated.has(file))) return
    const versions = present.flatMap((file) => this.#versions.get(file) ?? [])
    if (versions.length === 0) return
    for (const { name } of await this.#modules.list(waiting)) {
      if (versions.some((version) => version.name === name)) continue
      const path = recordedPath(name)
      const watched = files.find((file) => relative('.', file) === path)
      const isGone =
        watched === undefined ? path !== undefined && !existsSync(resolve(path)) : present.includes(watched)
      if (isGone)
        await this.#retire(
          name,
          versions.map(({ source }) => source),
        )
      else
        this.#streams.stderr.write(
          `warning: no watched file declares ${name}, but it stays deployed with its indexes. See docs/dev.md#starting.\n`,
        )
    }
    this.#hasCheckedLeftovers = true
  }

  /** Removes the module that has been renamed. Its unique indexes would otherwise stay in effect. */
  async #retire(name: string, successors: readonly string[]): Promise<void> {
    const { isLocal, waiting } = this.#options
    if (!isLocal) return this.#print(`${name} stays deployed; to remove it, run decree-client modules remove ${name}`)
    const indexes = await this.#modules.listIndexes(waiting)
    if (await this.#modules.remove(name, waiting)) this.#print(`${name} is removed`)
    await this.#removeIndexes(indexes.filter(({ modules }) => String(modules) === name))
    rmSync(recordOf(name), { force: true })
    // The indexes that both modules declared can take their new names only now.
    for (const source of successors) await this.#deploy(source)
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
