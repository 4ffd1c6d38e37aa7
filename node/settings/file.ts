import { readFileSync } from 'node:fs'
import { nearestName } from '../../lang/diagnostics/suggestion.ts'
import { decodeText } from '../../proto/util/decode-text.ts'
import { reasonOf } from '../../proto/util/reason.ts'
import { usage } from './error.ts'
import { parseSettingsJson } from './json.ts'
import { toArguments } from './kinds.ts'
import { SETTING_NAMES, SETTINGS, type SettingName } from './table.ts'

/**
 * Reads a settings file: one JSON object whose keys are the flags without their leading dashes. Comments and trailing
 * commas are allowed. If the file is invalid, throws a UsageError that names the file and the offending key, if any.
 */
export function readSettingsFile(file: string): ReadonlyMap<SettingName, readonly string[]> {
  const settings = parse(file, read(file))
  if (typeof settings !== 'object' || settings === null || Array.isArray(settings)) {
    throw usage(`${file} must hold one JSON object, such as {"suspect": "1s"}.`)
  }
  return new Map(
    Object.entries(settings).map(([key, value]: [string, unknown]) => {
      const name = SETTING_NAMES.find((each) => each === key)
      if (name === undefined) throw usage(unknownKey(file, key))
      return [name, toArguments(value, SETTINGS[name].kind.types, `"${key}" in ${file}`)]
    }),
  )
}

function read(file: string): string {
  let bytes: Uint8Array
  try {
    bytes = readFileSync(file)
  } catch (error) {
    throw usage(`${file} cannot be read: ${reasonOf(error)}.`)
  }
  try {
    return decodeText(bytes).text
  } catch (error) {
    throw usage(`${file} ${reasonOf(error)}; save it as UTF-8.`)
  }
}

function parse(file: string, text: string): unknown {
  try {
    return parseSettingsJson(text)
  } catch (error) {
    throw usage(`${file} is not valid JSON: ${reasonOf(error)}.`)
  }
}

function unknownKey(file: string, key: string): string {
  const meant = nearestName(key, SETTING_NAMES)
  const hint = meant === undefined ? '--help lists them.' : `did you mean "${meant}"?`
  return `${JSON.stringify(key)} in ${file} is not a setting; ${hint}`
}
