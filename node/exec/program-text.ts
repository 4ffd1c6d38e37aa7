import { calledName } from '../../lang/module/names.ts'
import { DRY_RUN_PREFIX, PROFILE_PREFIX, READ_ONLY_PREFIX, WRITE_PREFIX } from '../../proto/wire/modules.ts'
import type { NamedCall, ProgramCall } from './requests.ts'

const PREFIXES = { readonly: READ_ONLY_PREFIX, write: WRITE_PREFIX, undeclared: '' }

/** Converts the fields of a `Program` message, whose text is either a program or a call by name. */
export function kindOfText(
  text: string,
  parameters: ProgramCall['parameters'],
  omitsReads = false,
  warnsOfLimits?: boolean,
): ProgramCall | NamedCall {
  if (!text.startsWith(DRY_RUN_PREFIX)) return plainKindOf(text, parameters, omitsReads, warnsOfLimits)
  const isProfiled = text.startsWith(PROFILE_PREFIX, DRY_RUN_PREFIX.length)
  const rest = text.slice(DRY_RUN_PREFIX.length + (isProfiled ? PROFILE_PREFIX.length : 0))
  return {
    ...plainKindOf(rest, parameters, omitsReads, warnsOfLimits),
    isDryRun: true,
    ...(isProfiled && { isProfiled }),
  }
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
  return { type: 'program', text, parameters, omitsReads: omitsReads || undefined, warnsOfLimits }
}

export function textOfKind(kind: ProgramCall | NamedCall): string {
  const text = kind.type === 'program' ? kind.text : `${PREFIXES[kind.mode]}call ${kind.name}`
  return kind.isDryRun ? DRY_RUN_PREFIX + (kind.isProfiled ? PROFILE_PREFIX : '') + text : text
}
