// Runs what the options of `mirror` select, and words the result.
import { countText, formatIsoSeconds } from '../../admin/words.ts'
import { invalid } from '../../arguments.ts'
import { type CommandResult, INCOMPLETE_STATUS } from '../command-result.ts'
import { dueRow, selectRules } from './archive-rules.ts'
import { type MirrorOptions, mirror, openTarget } from './mirror.ts'
import { scanRecords } from './records.ts'
import type { Status } from './schema.ts'
import { Source } from './source.ts'
import { verify } from './verify.ts'

function withProblems(
  text: string,
  schema: string,
  { revision, records, others }: Status,
  fields: object,
): CommandResult {
  const except = records > 0 ? `, except for ${countText(records, 'record')} listed in ${schema}._problems` : ''
  const problems = records + others.length
  return {
    text: [text + except, ...others].join('\n'),
    fields: { schema, revision, problems, ...fields },
    exitStatus: problems === 0 ? 0 : INCOMPLETE_STATUS,
  }
}

export async function runMirror(options: MirrorOptions): Promise<CommandResult> {
  const { schema, archived, erasure, ...status } = await mirror(options)
  const text = `${schema} is current at revision ${status.revision}`
  if (erasure !== undefined) {
    const left =
      erasure.live === null
        ? 'Decree may still have matching records, because this key is not copied'
        : `Decree still has ${countText(erasure.live, 'matching record')}`
    const others = [...status.others, ...(erasure.live === 0 ? [] : [left])]
    if (erasure.setAside > 0)
      others.push(
        `_set_aside still has ${countText(erasure.setAside, 'row')} that may match under other field names: the key was erased, or the condition is NULL. Check them; (CONDITION) IS TRUE excludes the second kind`,
      )
    const erased = `${countText(erasure.erased, 'archived record')} erased; ${text}`
    return withProblems(erased, schema, { ...status, others }, erasure)
  }
  if (options.archive.rules.length === 0) return withProblems(text, schema, status, {})
  return withProblems(`${countText(archived, 'record')} archived; ${text}`, schema, status, { archived })
}

async function withSource<T>(options: MirrorOptions, act: (source: Source) => Promise<T>): Promise<T> {
  const source = await Source.connect(options.source)
  return act(source).finally(() => source.close())
}

export function runVerification(options: MirrorOptions): Promise<CommandResult> {
  return withSource(options, async (source) => {
    const target = await openTarget(source, options)
    const { schema } = target
    const { status, findings } = await verify(source, target, options.progress).finally(() => target.close())
    const { compared, changed, differences, examples, advice } = findings
    const skipped = changed === 0 ? '' : `, and ${countText(changed, 'record')} changed meanwhile`
    const counts = `at revision ${status.revision} (${countText(compared, 'record')} compared${skipped})`
    const fields = { compared, changed, differences, examples }
    const outcome = withProblems(`${schema} matches the store ${counts}`, schema, status, fields)
    if (differences === 0) return outcome
    const summary = `${schema} has ${countText(differences, 'difference')} ${counts}. ${advice}`
    return { ...outcome, text: [...examples, summary].join('\n'), exitStatus: INCOMPLETE_STATUS }
  })
}

/** Counts the records that are due, from Decree alone. */
export function runDryRun(options: MirrorOptions): Promise<CommandResult> {
  return withSource(options, async (source) => {
    await source.loadModule()
    const { rules, problems } = await selectRules(source, source.module, options.archive)
    for (const problem of problems.values()) throw invalid(problem)
    const nowMs = Math.min((await source.readArchives()).nowMs, Date.now())
    const keys = []
    for (const rule of rules) {
      const counts = { key: rule.key, before: formatIsoSeconds(nowMs - rule.ageMs), due: 0, kept: 0 }
      const meter = options.progress.meter('record', `of ${rule.key} read`)
      let read = 0
      for await (const { records } of scanRecords(source.bulkRequest, rule.declared)) {
        const rows = records.map((record) => dueRow(rule, record, nowMs - rule.ageMs))
        counts.due += rows.filter((row) => typeof row === 'string').length
        counts.kept += rows.filter((row) => row === null).length
        read += records.length
        meter(read)
      }
      keys.push(counts)
    }
    const lines = keys.map(({ key, before, due, kept }) => {
      const except = kept === 0 ? '' : `; ${countText(kept, 'other')} cannot be archived`
      return `${countText(due, 'record')} of ${key} from before ${before} would be archived${except}`
    })
    return { text: lines.join('\n'), fields: { keys } }
  })
}
