import { escapeInvisible, quoted } from '../../../lang/tools/visible.ts'
import { describeUnused } from '../../admin/modules/indexes.ts'
import type { ModuleSummary } from '../../admin/modules/modules.ts'
import { describeOmission } from '../../admin/modules/omissions.ts'
import { modulesOf } from '../../admin/modules/transports.ts'
import { describeUnreadable } from '../../admin/modules/verify.ts'
import { invalid } from '../../arguments.ts'
import { DecreeError } from '../../errors.ts'
import { confirm, type Progress, progressFor, runAndReport } from '../command-result.ts'
import { reportCommandFailure } from '../output.ts'
import { clusterOf, type Define, explicitTimeoutOf, type SharedOptions, type Streams } from '../shared-options.ts'
import { table, timeText } from '../table.ts'
import { readInput } from '../text-input.ts'
import { locate, partialModuleWarnings, readSource, reportProblems } from './check-file.ts'
import { showIndexProgress } from './indexes.ts'
import { showChecked } from './verify.ts'

interface ModuleCommandOptions extends SharedOptions {
  readonly ifHash?: string
  readonly force?: boolean
  readonly allowLayoutChange?: boolean
  readonly allowPartialIndexes?: boolean
  readonly allowBreaking?: boolean
  readonly allowUnreadable?: boolean
  readonly allowDisagreement?: boolean
  readonly strict?: boolean
  readonly yes?: boolean
}

export function addDeployCommand(define: Define, streams: Streams): void {
  const description =
    'builds the indexes of the module in a file or directory, stores it, and prints its hash (-: standard input)'
  define<ModuleCommandOptions>('deploy <file>', description, async (given, [file = '']) => {
    const { encoding, force, allowBreaking, allowUnreadable, allowDisagreement, strict, ifHash, json, yes } = given
    const source = file === '-' ? await readInput(streams.stdin, encoding) : readSource(file, encoding)
    if (!json) reportProblems(partialModuleWarnings(file, source), false, streams)
    const modules = modulesOf(clusterOf(given))
    const options = { force, ifHash: ifHash === 'none' ? null : ifHash, timeoutMs: explicitTimeoutOf(given) }
    const progress = progressFor({ json, verbose: true }, streams.stderr)
    // If standard error is redirected, the question would be invisible.
    const canAsk = streams.stdin.isTTY && streams.stderr.isTTY && file !== '-' && !json
    const onRisks = async (risks: readonly string[]) => {
      if (!json) showRisks(risks, progress, streams)
      if (!yes) await confirm('Calls may fail or return wrong results.', 'deploy', false, streams)
    }
    try {
      const deployment = await modules
        .deploy(source, {
          ...options,
          allowLayoutChange: given.allowLayoutChange,
          allowPartialIndexes: given.allowPartialIndexes,
          allowBreaking,
          allowUnreadable,
          allowDisagreement,
          strict,
          noteWarnings: false,
          onRisks: yes || canAsk ? onRisks : undefined,
          onProgress: showChecked(progress),
          onIndexProgress: showIndexProgress(progress),
        })
        .finally(progress.clear)
      const { name, hash, previousHash, warnings = [], unreadable, builtIndexes = [], unusedIndexes = [] } = deployment
      if (!json) reportProblems(locate(file, source, 'warning', warnings), false, streams)
      if (!json && unreadable) streams.stderr.write(`warning: ${describeUnreadable(name, unreadable)}\n`)
      if (!json) for (const index of unusedIndexes) streams.stderr.write(`warning: ${describeUnused(index)}\n`)
      const built = builtIndexes.map((index) => `the index ${index} is built\n`).join('')
      const omitted = (deployment.omissions ?? []).map((omission) => `${describeOmission(omission)}\n`).join('')
      const text = `${built}${omitted}${name} is ${hash === previousHash ? 'unchanged' : 'deployed'}: ${hash}`
      streams.stdout.write(`${json ? JSON.stringify({ status: 'done', ...deployment }) : text}\n`)
      return 0
    } catch (error) {
      return reportCommandFailure(error, json, streams, source)
    }
  })
    .option('--if-hash <hash>', 'only if the stored module has this hash; none: only if the module is new')
    .option('--allow-layout-change', 'accept a version that changes or removes the layout of an archived key')
    .option('--allow-partial-indexes', 'accept a new unique index, count or sum that ignores archived records')
    .option('--allow-breaking', 'accept signatures that could break existing callers')
    .option('--allow-unreadable', 'accept a version that cannot read some stored records')
    .option('--allow-disagreement', 'accept keys that another deployed module declares differently')
    .option('--force', "do not check the signatures, the stored records, archives or other modules' keys")
    .option('--strict', 'fail instead of asking about omitted records or other modules, even on a terminal')
    .option('--yes', 'answer that question with yes')
}

export function showRisks(risks: readonly string[], progress: Progress, { stderr }: Streams): void {
  progress.clear()
  for (const risk of risks) stderr.write(`warning: ${risk}\n`)
}

/** Registers the `modules` subcommands. */
export function addModuleCommands(define: Define, streams: Streams): void {
  const list = (given: SharedOptions) =>
    runAndReport(given, streams, async () => {
      const modules = await modulesOf(clusterOf(given)).list({ timeoutMs: explicitTimeoutOf(given) })
      return { text: formatList(modules), fields: { modules } }
    })
  define('list', 'lists the modules and their programs (the default)', list, { isDefault: true })

  define('show <name>', 'prints the source of a module', async (given, [name = '']) => {
    const modules = modulesOf(clusterOf(given))
    const timeoutMs = explicitTimeoutOf(given)
    const module = await modules.get(name, { timeoutMs })
    if (module === null) throw notDeployed(name)
    // If the output is redirected, print the source unmodified, so that the saved file's hash matches the deployed
    // module's hash.
    const source = streams.stdout.isTTY ? `${escapeInvisible(module.source.trimEnd())}\n` : module.source
    streams.stdout.write(given.json ? `${escapeInvisible(JSON.stringify({ status: 'done', ...module }))}\n` : source)
    return 0
  })

  define<ModuleCommandOptions>('remove <name>', 'removes a module', (given, [name = '']) =>
    runAndReport(given, streams, async () => {
      const { ifHash, json = false, yes } = given
      if (!yes) await confirm(`Calls of the programs in ${quoted(name)} will fail.`, 'remove it', json, streams)
      const modules = modulesOf(clusterOf(given))
      const timeoutMs = explicitTimeoutOf(given)
      const indexes = await modules.listIndexes({ timeoutMs }).catch(noneIfUnavailable)
      if (!(await modules.remove(name, { ifHash, timeoutMs }))) throw notDeployed(name)
      const unused = json ? [] : indexes.filter((index) => String(index.modules) === name)
      for (const index of unused) streams.stderr.write(`warning: ${describeUnused(index)}\n`)
      return { text: `${name} is removed`, fields: { name } }
    }),
  )
    .option('--if-hash <hash>', 'only if the module has this hash')
    .option('--yes', 'do not ask for confirmation')
}

/** A damaged module makes the list fail, but must remain removable. */
function noneIfUnavailable(error: unknown): readonly never[] {
  if (error instanceof DecreeError && error.code === 'invalid_argument') return []
  throw error
}

function formatList(modules: readonly ModuleSummary[]): string {
  if (modules.length === 0) return 'No modules are deployed.'
  const rows = modules.map(({ name, deployed, hash, programs }) => ({
    cells: [name, timeText(deployed), hash, programs.map((program) => program.name).join(' ')],
  }))
  return table(['name', 'deployed', 'hash', 'programs'], rows).join('\n')
}

function notDeployed(name: string): DecreeError {
  return invalid(`the module ${quoted(name)} is not deployed`)
}
