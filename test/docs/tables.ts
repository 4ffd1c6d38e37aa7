import { LIMITS as HTTP_LIMITS } from '../../client/frontends/http/limits.ts'
import { LIMITS as CLIENT_LIMITS } from '../../client/limits.ts'
import { limits as LANGUAGE_LIMITS } from '../../lang/limits.ts'
import { CAPACITY } from '../../node/engine/capacity.ts'
import { DEFAULT_EXECUTOR_OPTIONS as EXECUTOR_OPTIONS } from '../../node/exec/options.ts'
import { SETTING_NAMES, SETTINGS, variableOf } from '../../node/settings/table.ts'
import { LIMITS as NODE_LIMITS } from '../../node/shared/limits.ts'

const KiB = 1024
const MiB = 1024 * KiB

/** The expected rows of the settings table, without the description in the last column. */
export function settingRows(): readonly (readonly string[])[] {
  return SETTING_NAMES.map((name) => {
    const { kind, otherwise } = SETTINGS[name]
    const flag = kind.argument === null ? `--${name}` : `--${name} ${kind.argument}`
    const defaultText =
      otherwise.type === 'required'
        ? 'required'
        : `\`${otherwise.type === 'default' ? otherwise.text : otherwise.description}\``
    const cells = [`\`${flag}\``, `\`${variableOf(name)}\``, defaultText]
    return cells.map((cell) => cell.replaceAll('|', '\\|'))
  })
}

/** The names and bounds that each limits table should list, keyed by the table's heading. */
export const LIMIT_TABLES: Readonly<Record<string, readonly (readonly [name: string, bound: string])[]>> = {
  'Programs and values': rows(LANGUAGE_LIMITS),
  'Requests to a node': [...rows(NODE_LIMITS), ...rows(EXECUTOR_OPTIONS)],
  'Disk space': rows(CAPACITY),
  'The client library': rows(CLIENT_LIMITS),
  HTTP: rows(HTTP_LIMITS),
}

function rows(bounds: object): readonly (readonly [string, string])[] {
  return Object.entries(bounds).flatMap(([name, bound]: [string, unknown]) =>
    typeof bound === 'number' ? [[`\`${name}\``, boundText(name, bound)] as const] : [],
  )
}

function boundText(name: string, bound: number): string {
  if (/Bytes/.test(name)) {
    if (bound >= MiB) return `${bound / MiB} MiB`
    return bound % KiB === 0 ? `${bound / KiB} KiB` : `${digits(bound)} bytes`
  }
  if (/Ms(Max)?$/.test(name)) return `${digits(bound)} ms`
  return digits(bound)
}

function digits(number: number): string {
  return number.toLocaleString('en-US')
}
