import type { Behaviour } from '../../lang/tools/explain.ts'
import { escapeInvisible, quoted } from '../../lang/tools/visible.ts'
import { formatCount } from '../../proto/util/number-text.ts'
import type { CostReason, Explanation, KeySet, Measure } from './tools.ts'

/**
 * Formats the result of `explain` as text: one line per property, followed by the program's shape (its normalized
 * text).
 */
export function describeExplanation(explanation: Explanation): string {
  return [
    ...explanationRows(explanation).map(
      ([name, text]) => (name === 'program' ? '\n' : '') + `${name}:`.padEnd(12) + text,
    ),
    ...explanation.notes.map(({ message }) => 'note:'.padEnd(12) + escapeInvisible(message)),
    'shape:',
    ...explanation.shape
      .trimEnd()
      .split('\n')
      .map((line) => `  ${line}`.trimEnd()),
  ].join('\n')
}

type Row = readonly [name: string, text: string]

/** Converts the result of `explain` to labelled rows. For a module, each exported program gets its own set of rows. */
export function explanationRows(explanation: Explanation): readonly Row[] {
  const { module, call, bytes, nesting, tokens } = explanation
  if (call !== undefined) return [['kind', `calls the stored program ${call}`]]
  const sizes = [measureText(bytes, 'bytes'), measureText(tokens, 'tokens'), `nested ${measureText(nesting, 'levels')}`]
  const size: Row = ['size', sizes.join(', ')]
  if (module === undefined) return [...behaviourRows(explanation), size]
  const programs = module.programs.flatMap((program): readonly Row[] => [
    ['program', program.signature],
    ...behaviourRows(program).filter(([name]) => name !== 'parameters'),
  ])
  return [['module', module.name], size, ...programs]
}

function behaviourRows({
  canWrite,
  reads,
  scans,
  writes,
  parameters,
  variables,
  indexes,
  cost,
}: Behaviour): readonly Row[] {
  const named = parameters.map(({ name, isKey }) => (isKey ? `$${name} (a key)` : `$${name}`))
  const rows: readonly Row[] = [
    ['kind', canWrite ? 'can write' : 'only reads'],
    ['reads', keysText(reads)],
    ['scans', keysText(scans, '…')],
    [
      'indexes',
      indexes?.length ? `${indexes.join(', ')}; needs read access to the prefix that the leading values fix` : '',
    ],
    ['writes', keysText(writes)],
    ['parameters', named.join(', ')],
    ['variables', variables.join(', ')],
    ['cost', costText(cost) + (canWrite && indexes ? '; the upkeep of indexes is extra' : '')],
  ]
  return rows.filter(([, text]) => text !== '')
}

function keysText({ keys, parameters, computed, declared }: KeySet, end = ''): string {
  const shown = [...keys.map((key) => quoted(key)), ...parameters.map((name) => `$${name}`)]
  const all = shown.map((key) => key + end)
  const examples = declared ? `, including ${declared.map((name) => `${name}(…)`).join(', ')}` : ''
  return [...all, ...(computed ? [`keys computed at run time${examples}`] : [])].join(', ')
}

function costText({ least, most, max, dependsOn }: Explanation['cost']): string {
  const bounds =
    most === null
      ? `at least ${formatCount(least)}`
      : least === most
        ? formatCount(least)
        : `${formatCount(least)} to ${formatCount(most)}`
  const reasons = dependsOn.map((reason) => REASONS[reason])
  return [`${bounds} of ${formatCount(max)}`, ...reasons].join('; ')
}

const REASONS: Readonly<Record<CostReason, string>> = {
  loop: 'loops cost per iteration',
  scan: 'scans cost per entry',
  values: 'values of hundreds of bytes cost more',
}

function measureText({ is, max }: Measure, unit: string): string {
  return `${formatCount(is)} of ${formatCount(max)} ${unit}`
}
