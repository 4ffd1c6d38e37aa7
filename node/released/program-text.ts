import { calledName } from '../../lang/module/names.ts'
import { DRY_RUN_PREFIX, READ_ONLY_PREFIX, WRITE_PREFIX } from '../../proto/wire/modules.ts'
import type { NamedCall, ProgramCall } from '../exec/requests.ts'

const PREFIXES = { readonly: READ_ONLY_PREFIX, write: WRITE_PREFIX, undeclared: '' }

/** Converts the fields of a `Program` message, in which every release also encodes calls by name. */
export function kindOfText(
  text: string,
  parameters: ProgramCall['parameters'],
  omitsReads = false,
  warnsOfLimits?: boolean,
): ProgramCall | NamedCall {
  if (!text.startsWith(DRY_RUN_PREFIX)) return plainKindOf(text, parameters, omitsReads, warnsOfLimits)
  return { ...plainKindOf(text.slice(DRY_RUN_PREFIX.length), parameters, omitsReads, warnsOfLimits), isDryRun: true }
}

function plainKindOf(
  text: string,
  parameters: ProgramCall['parameters'],
  omitsReads: boolean,
  warnsOfLimits: boolean | undefined,
): ProgramCall | NamedCall {
  const mode = text.startsWith(READ_ONLY_PREFIX) ? 'readonly' : text.startsWith(WRITE_PREFIX) ? 'write' : 'undeclared'
  const name = calledName(text.slice(PREFIXES[mode].length))
  if (name !== undefined)
    return { type: 'call', name, module: name.slice(0, name.indexOf('.')), parameters, mode, warnsOfLimits }
  return {
    type: 'program',
    text: upgradeEtcdProgram(text),
    parameters,
    omitsReads: omitsReads || undefined,
    warnsOfLimits,
  }
}

export function textOfKind(kind: ProgramCall | NamedCall): string {
  const text = kind.type === 'program' ? kind.text : `${PREFIXES[kind.mode]}call ${kind.name}`
  return kind.isDryRun ? DRY_RUN_PREFIX + text : text
}

/** Identifies the two programs that the etcd frontend used before 0.2.0. Both start with this text. */
const ETCD_PREFIX = '\nholds = true;\nfor c in $compare {\n  e = entry(c.key);'
const LOOP = 'for piece in o.range {'

/**
 * Before 0.2.0, the etcd frontend's programs passed `""` as a scan's upper bound to mean "no bound". Such a scan now
 * returns nothing, so we rewrite those programs to pass null instead.
 */
function upgradeEtcdProgram(text: string): string {
  if (!text.startsWith(ETCD_PREFIX)) return text
  return text.replaceAll(LOOP, `${LOOP} if piece[2] == "" { piece = [piece[0], piece[1], null]; }`)
}
