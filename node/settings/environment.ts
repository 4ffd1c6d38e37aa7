import { nearestName } from '../../lang/diagnostics/suggestion.ts'
import { usage } from './error.ts'
import type { SettingName } from './table.ts'

export type Environment = Readonly<Record<string, string | undefined>>

export interface Source {
  /** The source's precedence. If several sources define a setting, the highest rank wins. */
  readonly rank: number
  readonly label: (name: SettingName) => string
  readonly texts: (name: SettingName) => readonly string[] | undefined
}

/**
 * Returns the value of an environment variable. An empty variable counts as unset, because some platforms offer no way
 * to remove a variable.
 */
export function variableIn(environment: Environment, name: string): string | undefined {
  return environment[name] === '' ? undefined : environment[name]
}

/**
 * Checks for unknown environment variables that start with `prefix`. A name that resembles one in `known` is rejected,
 * because a misspelled setting would otherwise go unnoticed. Other unknown names only produce warnings, because some
 * platforms automatically set variables such as DECREE_PORT for a service called `decree`.
 */
export function checkVariables(
  environment: Environment,
  prefix: string,
  known: readonly string[],
  ignored: readonly string[] = [],
): readonly string[] {
  const unknownNames = Object.keys(environment).filter((name) => {
    return name.startsWith(prefix) && !known.includes(name) && !ignored.includes(name)
  })
  for (const name of unknownNames) {
    const meant = nearestName(name, known)
    if (meant !== undefined) throw usage(`${name} in the environment is not a setting; did you mean ${meant}?`)
  }
  return unknownNames.map((name) => `${name} in the environment is not a setting; it has no effect`)
}
