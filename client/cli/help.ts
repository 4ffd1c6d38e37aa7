import type { Command, Option } from 'commander'
import { clientLine } from '../admin/command-lines.ts'
import { DRY_RUN_COMMANDS } from './shared-options.ts'

/**
 * The example arguments shown in the help text, by command. The help for a group such as `member` shows the examples of
 * all its subcommands.
 */
const EXAMPLES: Readonly<Record<string, readonly string[]>> = {
  '': ['--server-ip 10.0.0.1', `-e 'put "visits" get "visits" + $n;' --param n=1`, 'get visits', 'help scan'],
  get: ['user/1', 'logo > logo.png'],
  put: [`user/1 '{"name": "Ann"}'`, 'session/7f3a ann --ttl 30m', 'logo --type bytes < logo.png'],
  scan: ['order/ --reverse --limit 10', 'user/ --keys-only | wc -l'],
  delete: ['session/'],
  migrate: ['sub/ add-currency.decree --dry-run'],
  verify: ['bank.decree', 'bank.decree --previous released/bank.decree'],
  watch: ['order/'],
  mirror: ['bank postgres://reports@10.0.0.9/reports', './bank.decree postgres://localhost/reports --once'],
  import: ['users.csv --key id --prefix user/', 'users.csv --module shop.decree --as user'],
  export: ['user/ --format csv > users.csv', '--format postgres-csv --module shop.decree --as user'],
  call: ['bank.transfer from=ann to=ben cents=30'],
  dev: ['bank.decree', 'src/*.decree --int number'],
  deploy: ['bank.decree'],
  'modules list': [''],
  'modules show': ['bank'],
  'modules remove': ['bank'],
  'indexes list': [''],
  'indexes remove': ['tracker.byLabel'],
  check: ['bank.decree'],
  types: ['bank.decree'],
  explain: [`-e 'return scan "user/" limit 10;'`],
  format: ['--write bank.decree'],
  status: ['--server-ip 10.0.0.1', '--verbose'],
  top: ['--once'],
  doctor: ['--server-ip 10.0.0.1'],
  'ready-to-stop': ['10.0.0.2'],
  handoff: ['10.0.0.2'],
  compact: ['', '10.0.0.2'],
  'member list': [''],
  'member add': ['10.0.0.4'],
  'member remove': ['10.0.0.4'],
  'member replace': ['10.0.0.3 10.0.0.4'],
  'token add': ['ops --admin', 'shop --read shop/ --write shop/ --expires 90d'],
  'token update': ['shop --read shop/ prices/ --write shop/'],
  'token list': [''],
  'token suspend': ['nightly-report'],
  'token resume': ['nightly-report'],
  'token extend': ['shop --expires 90d'],
  'token revoke': ['shop'],
  'cert init': [''],
  'cert node': ['10.0.0.1 10.0.0.2 10.0.0.3'],
  'cert client': ['shop'],
  backup: ['monday.backup', '--every 1h --continuous backups'],
  restore: ['monday.backup', 'monday.backup user/ --check', 'backups user/ --at 2026-12-28T14:02:59Z --exact'],
  backups: ['backups --verify'],
  changes: ['user/1 --from backups', 'user/ --prefix --from backups --since 2026-12-28T14:00Z'],
  copy: ['./app-data 10.0.0.1'],
  completion: ['bash > ~/.local/share/bash-completion/completions/decree-client', 'fish | source'],
  lsp: [''],
  help: ['member add'],
}

const OFFLINE_COMMANDS = [
  'backups',
  'cert',
  'changes',
  'check',
  'completion',
  'explain',
  'format',
  'help',
  'lsp',
  'types',
]

/**
 * Whether the command connects to a server. Commands that do not connect skip loading credentials, so they work even if
 * the certificate or token environment variables are invalid.
 */
export function needsServer(command: Command): boolean {
  return !OFFLINE_COMMANDS.includes(pathOf(command)[0] ?? '')
}

/** Adds examples and the relevant global options to the help text of a command and all its subcommands. */
export function extendHelp(command: Command): void {
  command.configureHelp({
    showGlobalOptions: true,
    visibleGlobalOptions: globalOptionsOf,
    subcommandTerm: (each) => `${each.name()} ${each.usage().replace(/^\[options\] ?/, '')}`.trimEnd(),
  })
  command.addHelpText('after', () => ['\nExamples:', ...examplesOf(command)].join('\n  '))
  command.commands.forEach(extendHelp)
}

function examplesOf(command: Command): readonly string[] {
  const name = pathOf(command).join(' ')
  return EXAMPLES[name]?.map((args) => clientLine([], `${name} ${args}`.trim())) ?? command.commands.flatMap(examplesOf)
}

/** Returns the global options that apply to a command, except those that the command redefines. */
function globalOptionsOf(command: Command): Option[] {
  const program = command.parent?.parent ?? command.parent
  const own = command.options.map(({ long }) => long)
  return program?.options.filter((option) => !own.includes(option.long) && appliesTo(command, option)) ?? []
}

function appliesTo(command: Command, option: Option): boolean {
  const isOneOf = (...names: readonly string[]) => names.includes(command.name())
  switch (option.name()) {
    case 'module':
    case 'repl':
    case 'version':
      return false
    case 'execute':
      return isOneOf('explain', 'format')
    case 'file':
      return isOneOf('explain')
    case 'param':
    case 'profile':
    case 'text':
      return isOneOf('call')
    case 'dry-run':
      return isOneOf(...DRY_RUN_COMMANDS)
    case 'encoding':
      return isOneOf('call', 'check', 'deploy', 'dev', 'explain', 'format', 'import', 'migrate', 'types', 'verify')
    case 'json':
      return !isOneOf('completion', 'dev', 'help', 'lsp')
    case 'server-ip':
      return needsServer(command) && !isOneOf('copy')
    default:
      return needsServer(command)
  }
}

/** Returns the command's full name as a list of words, such as `['member', 'add']`. */
function pathOf(command: Command): readonly string[] {
  return command.parent === null ? [] : [...pathOf(command.parent), command.name()]
}
