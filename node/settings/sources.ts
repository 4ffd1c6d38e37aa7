import { reasonOf } from '../../proto/util/reason.ts'
import { START_TOKEN_VARIABLE } from '../../proto/util/secret.ts'
import { readDkvVariables } from './dkv.ts'
import { checkVariables, type Environment, type Source, variableIn } from './environment.ts'
import { MissingSettingError, usage } from './error.ts'
import { readSettingsFile } from './file.ts'
import { readFlags } from './flags.ts'
import { isPostgresUrl, PATH } from './kinds.ts'
import { SETTING_NAMES, SETTINGS, type Setting, type SettingName, type SettingValue, variableOf } from './table.ts'

export interface SourcedValue<T> {
  readonly value: T
  /** The setting's name in its source, for error messages: `--rotate`, `DECREE_ROTATE`, `"rotate" in decree.json`. */
  readonly from: string
  /**
   * The precedence of the value's source; the higher rank wins. The sources, from highest to lowest, are flags,
   * Decree's environment variables, the settings file, DKV's environment variables, and the default.
   */
  readonly rank: number
}

export type SourcedSettings = { readonly [N in SettingName]: SourcedValue<SettingValue<N>> }

/** Environment variables used by the client. A server started from the same shell must not warn about them. */
const CLIENT_VARIABLES = [
  START_TOKEN_VARIABLE,
  'DECREE_SERVER_IP',
  'DECREE_TIMEOUT',
  'DECREE_HISTORY',
  'DECREE_TOKEN',
  'DECREE_COPY_FROM',
  'DECREE_COPY_TO',
]

const CONFIG_VARIABLE = variableOf('config')
const VARIABLES = [...SETTING_NAMES.map(variableOf), CONFIG_VARIABLE]

/**
 * Reads all settings from the command line, the environment and the settings file. Throws `UsageError` if they are
 * invalid. The returned warnings list environment variables that have no effect.
 */
export function collectSettings(
  args: readonly string[],
  environment: Environment,
): { readonly given: SourcedSettings; readonly warnings: readonly string[] } {
  const flags = readFlags(args)
  const warnings = checkVariables(environment, 'DECREE_', VARIABLES, CLIENT_VARIABLES)
  const file = flags.config ?? variableIn(environment, CONFIG_VARIABLE)
  const fileFrom = flags.config === undefined ? CONFIG_VARIABLE : '--config'
  let own: readonly Source[] = [
    { rank: 4, label: (name) => `--${name}`, texts: (name) => flags.settings.get(name) },
    { rank: 3, label: variableOf, texts: (name) => variableTexts(environment, name) },
    ...(file === undefined || file === '' ? [] : [fileSource(read(PATH, [file], fileFrom))]),
  ]
  // `my-ip` and `node-ips` are normally required. Make them optional for a server that keeps its data in PostgreSQL,
  // because such a server has no peers.
  const store = own.map(({ texts }) => texts('store')?.[0]).find((text) => text !== undefined)
  if (store !== undefined && isPostgresUrl(store)) own = [...own, gatewayDefaults(own)]
  // Decree can stand in for DKV, another key-value store, so it accepts DKV's environment variables. However, those
  // variables could be meant for a real DKV server on this machine, so read them only if a required setting is missing.
  const isClusterConfigured = REQUIRED_SETTINGS.every((name) => own.some(({ texts }) => texts(name) !== undefined))
  const dkv = isClusterConfigured ? null : readDkvVariables(environment)
  const sources = dkv === null ? own : [...own, { ...dkv.source, rank: 1 }]
  const given = Object.fromEntries(SETTING_NAMES.map((name) => [name, resolveSetting(name, SETTINGS[name], sources)]))
  // The cast restores the per-setting types from `SETTINGS`, which `Object.fromEntries` loses.
  return { given: given as unknown as SourcedSettings, warnings: [...warnings, ...(dkv?.warnings ?? [])] }
}

/** The settings that every node needs. */
const REQUIRED_SETTINGS = ['my-ip', 'node-ips'] as const

/** The default listen address of a server that keeps its data in PostgreSQL. */
const GATEWAY_ADDRESS = '127.0.0.1'

function gatewayDefaults(sources: readonly Source[]): Source {
  const address = sources.map(({ texts }) => texts('my-ip')).find((texts) => texts !== undefined) ?? [GATEWAY_ADDRESS]
  return {
    rank: 1,
    label: variableOf,
    texts: (name) => (name === 'my-ip' || name === 'node-ips' ? address : undefined),
  }
}

function fileSource(file: string): Source {
  const settings = readSettingsFile(file)
  return { rank: 2, label: (name) => `"${name}" in ${file}`, texts: (name) => settings.get(name) }
}

function variableTexts(environment: Environment, name: SettingName): readonly string[] | undefined {
  const text = variableIn(environment, variableOf(name))
  return text === undefined ? undefined : [text]
}

function resolveSetting(
  name: SettingName,
  setting: Setting<unknown>,
  sources: readonly Source[],
): SourcedValue<unknown> {
  const { kind, otherwise } = setting
  for (const { rank, label, texts } of sources) {
    const input = texts(name)
    if (input !== undefined) return { value: read(kind, input, label(name)), from: label(name), rank }
  }
  const from = `--${name}`
  switch (otherwise.type) {
    case 'required':
      throw new MissingSettingError(name, variableOf(name))
    case 'default':
      return { value: read(kind, [otherwise.text], from), from, rank: 0 }
    case 'derived':
      return { value: undefined, from, rank: 0 }
    default:
      return otherwise satisfies never
  }
}

function read<T>(kind: Setting<T>['kind'], texts: readonly string[], from: string): T {
  let value: T | undefined
  try {
    value = kind.read(texts)
  } catch (error) {
    throw usage(`${from}: ${reasonOf(error)}`)
  }
  if (value === undefined) throw usage(`${from}: use ${kind.range}, not ${JSON.stringify(texts.join(' '))}.`)
  return value
}
