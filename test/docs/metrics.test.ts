import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { beforeAll, describe, expect, it } from 'vitest'
import { backupMetricsText } from '../../client/admin/backup/freshness.ts'
import { createExporter } from '../../node/metrics/exporter.ts'
import { ROOT, readPage, tableRows } from './blocks.ts'

const PAGE = readPage('docs/operating/metrics.md')
const rules = readFileSync(join(ROOT, 'docs/operating/decree-alerts.yml'), 'utf8')
const dashboard = readFileSync(join(ROOT, 'docs/operating/decree-dashboard.json'), 'utf8')

/**
 * Matches prom-client's built-in metrics. The documentation does not list them, because they come with their own
 * descriptions.
 */
const BUILT_IN_METRIC = /^decree_(process|nodejs)_/

/** The type of each node metric, by name. */
let types: ReadonlyMap<string, string>
/** The metrics that `client backup --every` writes to a file. */
const BACKUP_METRICS = typesIn(backupMetricsText('/backups', 0, 0, 0, { archivedMs: 0 }))
const BUCKET_CHECK = readFileSync(join(ROOT, 'docs/operating/check-bucket.sh'), 'utf8')

beforeAll(async () => {
  const text = await (await createExporter()).text(null)
  types = typesIn(text)
})

it('the metrics page lists exactly the metrics that a node exports', () => {
  const rows = tableRows(PAGE, 'Node metrics')
  const shown = rows.map(([name = '', type = '']) => [name.replaceAll('`', ''), type])
  expect(shown.sort()).toEqual([...types].filter(([name]) => !BUILT_IN_METRIC.test(name)).sort())
  for (const row of rows) expect(row[3]).not.toBe('')
})

it('the metrics page lists exactly the metrics that a backup writes', () => {
  const shown = tableRows(PAGE, 'Backup metrics').map(([name = '']) => name.replaceAll('`', ''))
  expect(shown.sort()).toEqual([...BACKUP_METRICS.keys()].sort())
})

describe.each([
  ['alerts', [...rules.matchAll(/^ +expr: (.*)$/gm)].map(([, expression = '']) => expression)],
  ['dashboard', expressionsIn(JSON.parse(dashboard))],
])('the expressions in the %s', (_name, expressions) => {
  it('use metrics that exist', () => {
    expect(expressions.length).toBeGreaterThan(10)
    const names = expressions.flatMap((expression) => expression.match(/\bdecree_\w+/g) ?? [])
    expect(names.length).toBeGreaterThanOrEqual(expressions.length - 1)
    expect(names.filter((name) => !isExported(name))).toEqual([])
  })
})

it('the metrics page explains how to respond to each alert', () => {
  const alerts = [...rules.matchAll(/^ +- alert: (\w+)$/gm)].map(([, name]) => name)
  const explained = tableRows(PAGE, 'Alerts').flatMap(([names = '']) => names.replaceAll('`', '').split(', '))
  expect(explained.sort()).toEqual(alerts.sort())
})

function typesIn(text: string): ReadonlyMap<string, string> {
  return new Map([...text.matchAll(/^# TYPE (\S+) (\S+)$/gm)].map(([, name = '', type = '']) => [name, type]))
}

/**
 * Whether a time series with this name is exported. A histogram's series are exported only with the suffixes `_bucket`,
 * `_sum` and `_count`.
 */
function isExported(name: string): boolean {
  const whole = name.replace(/_(bucket|sum|count)$/, '')
  if (BACKUP_METRICS.has(name) || BUCKET_CHECK.includes(`"${name} `)) return true
  return types.has(name) ? types.get(name) !== 'histogram' : types.get(whole) === 'histogram'
}

/** Collects the string values of all `expr` and `query` fields. */
function expressionsIn(value: unknown): readonly string[] {
  if (typeof value !== 'object' || value === null) return []
  return Object.entries(value).flatMap(([name, inner]: [string, unknown]) =>
    typeof inner === 'string' && (name === 'expr' || (name === 'query' && inner.includes('(')))
      ? [inner]
      : expressionsIn(inner),
  )
}
