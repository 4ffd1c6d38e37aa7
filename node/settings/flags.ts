import { Command, CommanderError, Option } from 'commander'
import { VERSION } from '../shared/version.ts'
import { UsageError } from './error.ts'
import { SETTING_NAMES, SETTINGS, type SettingName, variableOf, type WhenOmitted } from './table.ts'

/**
 * Parses the command line. In the result, `settings` holds the settings that were given as flags, and `config` is the
 * path of the settings file, if any. Throws a `UsageError` for invalid arguments, and also for `--help` and
 * `--version`.
 */
export function readFlags(args: readonly string[]) {
  const output: string[] = []
  const options = SETTING_NAMES.map((name) => [name, optionOf(name)] as const)
  const config = new Option('--config <file>', 'a JSON file of settings, such as {"suspect": "1s"}')
  const command = new Command('decree-server')
    .description('Runs one node of a Decree cluster.')
    .version(VERSION)
    .addHelpText('after', EPILOGUE)
    .allowExcessArguments(false)
    .exitOverride()
    .configureOutput({ writeOut: (text) => output.push(text), writeErr: (text) => output.push(text) })
  for (const option of [...options.map(([, option]) => option), config]) command.addOption(option)
  try {
    command.parse(args, { from: 'user' })
  } catch (error) {
    if (!(error instanceof CommanderError)) throw error
    const text = output.join('').trim()
    throw new UsageError(error.exitCode === 0 ? text : text.replaceAll('\n', ' '), error.exitCode === 0 ? 0 : 2)
  }
  const given = command.opts<Record<string, string | readonly string[] | true | undefined>>()
  const settings = options.flatMap(([name, option]) => {
    const value = given[option.attributeName()]
    if (value === undefined) return []
    return [[name, Array.isArray(value) ? value.map(String) : [String(value)]] as const]
  })
  const file = given[config.attributeName()]
  return { config: file === undefined ? undefined : String(file), settings: new Map(settings) }
}

function optionOf(name: SettingName): Option {
  const { kind, otherwise, description } = SETTINGS[name]
  const flag = kind.argument === null ? `--${name}` : `--${name} ${kind.argument}`
  return new Option(flag, `${description}${kind.isClosed ? `: ${kind.range}` : ''}${describeDefault(otherwise)}`)
}

function describeDefault(otherwise: WhenOmitted): string {
  switch (otherwise.type) {
    case 'required':
      return ' (required)'
    case 'default':
      return otherwise.text === 'false' ? '' : ` (default: ${otherwise.text})`
    case 'derived':
      return ` (default: ${otherwise.description})`
    default:
      return otherwise satisfies never
  }
}

const EXAMPLE: SettingName = 'my-ip'

const EPILOGUE = `
Each option can also be set in the environment (${variableOf(EXAMPLE)} for --${EXAMPLE}) or
in the file ("${EXAMPLE}"). Flags override the environment, which overrides the file.`
