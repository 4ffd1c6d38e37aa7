import { escapeInvisible } from '../../../lang/tools/visible.ts'
import { countText } from '../../admin/words.ts'
import { createProgress, INCOMPLETE_STATUS, NO_PROGRESS, runAndReport } from '../command-result.ts'
import { warnAboutIgnoredFiles } from '../modules/check-file.ts'
import { isPath } from '../selected-module.ts'
import { clusterOf, type Define, explicitTimeoutOf, type SharedOptions, type Streams } from '../shared-options.ts'
import { UsageError } from '../usage.ts'

type Options = SharedOptions & { readonly schema?: string; readonly once?: boolean }

export function addMirrorCommand(define: Define, streams: Streams): void {
  const description = "keeps a copy of a module's records current in a PostgreSQL schema, for reports"
  define<Options>('mirror', description, async (given, [module = '', url = '']) => {
    // A later error would print the URL, with its password.
    if (module.includes('://')) throw new UsageError('mirror takes the module first, and then the URL.')
    // Loaded lazily, so that other commands start faster.
    const { mirror } = await import('./mirror.ts')
    if (isPath(module)) warnAboutIgnoredFiles(streams.stderr, module)
    const progress = given.json ? NO_PROGRESS : createProgress(streams.stderr)
    const log = (line: string) => {
      progress.clear()
      streams.stderr.write(`${escapeInvisible(line)}\n`)
    }
    const source = { module, access: clusterOf(given), timeoutMs: explicitTimeoutOf(given) }
    let hasProblems = false
    const status = await runAndReport(given, streams, async () => {
      const options = { source, url, schema: given.schema, once: given.once === true, progress, log }
      const fields = await mirror(options).finally(progress.clear)
      const { schema, revision, problems } = fields
      hasProblems = problems > 0
      const except = hasProblems ? `, except for ${countText(problems, 'record')} listed in ${schema}._problems` : ''
      return { text: `${schema} is current at revision ${revision}${except}`, fields }
    })
    return hasProblems ? INCOMPLETE_STATUS : status
  })
    .argument('<module>', "the name of a deployed module, or the path of a module's file or directory")
    .argument('<url>', 'postgres://user@host:port/database; the password can be in PGPASSWORD')
    .option('--schema <name>', "the schema to create and use (default: the module's name)")
    .option('--timeout <time>', 'how long Decree may take to respond (default: 10s)')
    .option('--once', 'exit when the copy is current')
}
