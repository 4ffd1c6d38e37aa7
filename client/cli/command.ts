import { Command } from 'commander'
import { nearestName } from '../../lang/diagnostics/suggestion.ts'
import { VERSION } from '../../node/shared/version.ts'
import { withConnection } from '../admin/diagnosis.ts'
import { handOff } from '../admin/hand-off.ts'
import { fetchStatusAwaitingLeader } from '../admin/leader-client.ts'
import { statusOf } from '../admin/status.ts'
import { misspelledVariable, VARIABLES } from '../environment.ts'
import { DecreeError } from '../errors.ts'
import { responseJson } from '../json/response.ts'
import { requestText } from '../program/dry-run.ts'
import { isDirectory } from '../program/module-files.ts'
import { encodeProgram, mayWrite } from '../program/program.ts'
import { readCredentials } from './access.ts'
import { addBackupCommands } from './admin/backup.ts'
import { addCompactCommand } from './admin/compact.ts'
import { addDoctorCommands } from './admin/doctor.ts'
import { addMemberCommands } from './admin/members.ts'
import { addMigrateCommand } from './admin/migrate.ts'
import { addDeleteCommand } from './admin/prefix.ts'
import { statusTable } from './admin/status-table.ts'
import { addTokenCommands } from './admin/tokens.ts'
import { addCertificateCommands } from './certificates/commands.ts'
import { NO_PROGRESS, progressFor, runAndReport, showWaiting } from './command-result.ts'
import { addCompletionCommand, COMPLETE, completeArguments } from './completion.ts'
import { createConnector } from './connect-with-progress.ts'
import { addCopyCommand } from './copy/copy.ts'
import { addDevCommand } from './dev/command.ts'
import { addEntryCommands } from './entries/commands.ts'
import { extendHelp, needsServer } from './help.ts'
import { addMirrorCommand } from './mirror/command.ts'
import { addCallCommand } from './modules/call.ts'
import { addCheckCommand } from './modules/check.ts'
import { readSource } from './modules/check-file.ts'
import { addDeployCommand, addModuleCommands } from './modules/deploy.ts'
import { addIndexCommands } from './modules/indexes.ts'
import { addTypesCommand } from './modules/types.ts'
import { addVerifyCommand } from './modules/verify.ts'
import { describeRemarks, reportCommandFailure } from './output.ts'
import { parseParameters } from './parameters.ts'
import { formatResponse } from './pretty.ts'
import { historyFile } from './repl/history.ts'
import { repl } from './repl/repl.ts'
import { adviseOnModule, loadModule, runTyped } from './selected-module.ts'
import {
  addressOf,
  clusterOf,
  createCommandDefiner,
  type SharedOptions,
  type Streams,
  timeoutOf,
} from './shared-options.ts'
import { checkArgument, parseEncoding, readInput, readText } from './text-input.ts'
import { explainCommand, type FormatCommandOptions, formatCommand } from './tool-commands.ts'
import { addTopCommand } from './top/index.ts'
import { addTransferCommands } from './transfer/commands.ts'
import { parseArguments, UsageError } from './usage.ts'
import { addWatchCommand } from './watch/command.ts'

/** Options that apply only when running a program. */
const RUN_OPTIONS = ['param', 'text', 'repl'] as const
/** Options that supply or configure a program. Commands that take no program reject these options. */
const PROGRAM_OPTIONS = ['execute', 'file', ...RUN_OPTIONS] as const

/**
 * Runs the `client` command. Returns the exit status: 0 for success, 1 if the program aborted or failed. Throws
 * `UsageError` if the arguments are invalid (status 2) or the user asks for help (status 0).
 */
export async function clientCommand(args: readonly string[], streams: Streams): Promise<number> {
  let exitStatus = 0
  const command = defineClient(streams, (status) => {
    exitStatus = status
  })
  if (args[0] === COMPLETE) {
    for (const line of completeArguments(command, args.slice(1))) streams.stdout.write(`${line}\n`)
    return 0
  }
  const misspelled = misspelledVariable()
  if (misspelled !== undefined) throw new UsageError(misspelled)
  try {
    await parseArguments(command, joinServers(args))
  } catch (error) {
    if (!(error instanceof DecreeError)) throw error
    return reportCommandFailure(error, command.opts<SharedOptions>().json, streams)
  }
  return exitStatus
}

/** Defines all options and commands. `exit` receives the exit status of the command that runs. */
function defineClient(streams: Streams, exit: (status: number) => void): Command {
  const collect = (text: string, before: readonly string[] = []) => [...before, text]
  const command = new Command('decree-client')
    .description('Runs programs on a Decree cluster: interactively, or from -e, --file or standard input.')
    .usage('[options] [command]')
    .argument('[words...]')
    .option(
      '--server-ip <addresses>',
      `servers to connect to: ip or ip:port, separated by commas (default: ${VARIABLES.serverIp}, or 127.0.0.1:50051)`,
      collect,
    )
    .option('-e, --execute <program>', 'run this program')
    .option('--file <path>', 'run the program in this file (-: standard input)')
    .option(
      '--encoding <name>',
      'encoding of the file or standard input, such as windows-1252 (default: utf-8)',
      parseEncoding,
    )
    .option(
      '--param <name=value>',
      'a parameter: JSON if it parses, else a string; @FILE reads a file; repeatable',
      collect,
    )
    .option('--text <name=value>', 'a parameter that is always a string; repeatable', collect)
    .option('--module <name>', 'let the program use the types, keys and indexes of this deployed module, or path')
    .option('--dry-run', 'show the writes that the program would make, and commit nothing')
    .option('--profile', 'like --dry-run, and also show the cost of each line and helper')
    .option('--json', 'print the result as one line of JSON')
    .option(
      '--timeout <time>',
      `how long each program may take, such as 250ms or 5s (default: ${VARIABLES.timeout}, or 5s)`,
    )
    .option('--verbose', 'report when a server redirects or cannot be reached')
    .option(
      '--ca <file>',
      `connect over TLS; servers' certificates must be from these authorities (default: ${VARIABLES.ca})`,
    )
    .option('--cert <file>', `this client's certificate for TLS (default: ${VARIABLES.cert})`)
    .option('--key <file>', `this client's private key (default: ${VARIABLES.key})`)
    .option('--token-file <file>', `read the access token from this file (default: the token in ${VARIABLES.token})`)
    .option('--ask-token', 'prompt for the access token without echoing it')
    .option('--repl', 'read line by line, with prompts, even if standard input is not a terminal')
    .version(VERSION, '--version', 'print the version of this client')
    .hook('preAction', async (program, action) => {
      const given = program.opts<SharedOptions>()
      if (!needsServer(action) || (action.name() === 'dev' && given.serverIp === undefined)) return
      if (action !== program && action.opts().from !== undefined) return
      // `--key` normally names the TLS key file, but `import` redefines it as the key column.
      const isFile = action === program || action.options.every(({ long }) => long !== '--key')
      program.setOptionValue('credentials', await readCredentials(isFile ? given : { ...given, key: undefined }))
    })
    .action(async ([word]: readonly string[], given: SharedOptions) => {
      if (word !== undefined) throw new UsageError(unknownCommandMessage(word, command))
      exit(await run(given, streams))
    })
  const defining = (group: Command, ...rejected: readonly (keyof SharedOptions)[]) =>
    createCommandDefiner(group, rejected, exit)
  const group = (name: string, description: string, ...rejected: readonly (keyof SharedOptions)[]) =>
    defining(command.command(name).description(description), ...PROGRAM_OPTIONS, ...rejected)
  const define = defining(command, ...PROGRAM_OPTIONS)
  const defineStatus = defining(command, 'execute', 'file')
  const defineWithoutText = defining(command, ...PROGRAM_OPTIONS, 'encoding')
  const defineTool = defining(command, ...RUN_OPTIONS)

  command.commandsGroup('Data commands:')
  addEntryCommands(defineWithoutText, streams)
  addDeleteCommand(define, streams)
  addMigrateCommand(define, streams)
  addVerifyCommand(define, streams)
  addTransferCommands(define, streams)
  addWatchCommand(defineWithoutText, streams)
  addMirrorCommand(defineWithoutText, streams)

  command.commandsGroup('Program commands:')
  addDevCommand(defining(command, ...PROGRAM_OPTIONS, 'json'), streams)
  addDeployCommand(define, streams)
  addModuleCommands(group('modules', 'lists, shows and removes stored modules'), streams)
  addIndexCommands(group('indexes', 'lists and removes indexes'), streams)
  addCallCommand(defining(command, 'execute', 'file', 'repl'), streams)
  const explain = 'shows what a program (-e, --file or standard input) would read, write and cost, without running it'
  defineTool('explain', explain, async (given) =>
    explainCommand(await programText(given, streams), given.json ?? false, streams),
  )
  const format = 'formats a program (from a file, -e or standard input) without running it'
  defineTool<FormatCommandOptions>('format [files...]', format, async (given, files) => {
    if (given.file !== undefined) throw new UsageError('--file cannot be used with format.')
    return formatCommand(files, given, streams)
  })
    .option('--check', 'only list the files that are not formatted, and fail if there are any')
    .option('--write', 'format the files in place')
  addCheckCommand(define, streams)
  addTypesCommand(define, streams)
  defineWithoutText('lsp', 'runs the language server for an editor, on standard input and output', async () =>
    (await import('./lsp/server.ts')).serveEditor(),
  ).option('--stdio', 'has no effect; some editors always pass it')

  command.commandsGroup('Cluster commands:')
  const status = 'shows the nodes of the cluster; succeeds if programs can be run'
  defineStatus<SharedOptions & { readonly hash?: boolean }>('status', status, async (given) => {
    const fetching = fetchStatusAwaitingLeader(clusterOf(given), { hash: given.hash, timeoutMs: timeoutOf(given) })
    const progress = given.hash ? progressFor(given, streams.stderr) : NO_PROGRESS
    const servers = await showWaiting(progress, 'the nodes are hashing their data', fetching)
    const found = statusOf(servers)
    streams.stdout.write(`${given.json ? JSON.stringify(found) : statusTable(servers, given.verbose)}\n`)
    return found.healthy ? 0 : 1
  })
    .option('--hash', 'also compare the data of the nodes (each node reads all of its data)')
    .option('--verbose', 'also show ballots, slots, tombstones, sessions and the program cache')
  addTopCommand(defineWithoutText, streams)
  addDoctorCommands(define, streams)
  define('handoff', 'transfers leadership to the given member, or to any other member', async (given, [address]) => {
    const to = address === undefined ? undefined : addressOf(address, 'handoff')
    const beganMs = performance.now()
    const result = await handOff(clusterOf(given), to, timeoutOf(given))
    const tookMs = Math.round(performance.now() - beganMs)
    const { from, leader } = result
    const act = async () => {
      if ('error' in result) throw result.error
      const text = `${leader} is ${from === leader ? 'already the leader' : `now the leader; the handoff from ${from} took ${tookMs} ms`}`
      return { text, fields: { from, leader, why: null } }
    }
    return runAndReport(given, streams, act, ({ message }) =>
      JSON.stringify({ status: 'refused', from, leader, why: message }),
    )
  }).argument('[address]', 'ip or ip:port of the member')
  addCompactCommand(define, streams)
  addMemberCommands(group('member', 'lists the members of the cluster, and adds, removes or replaces one'), streams)
  addTokenCommands(group('token', 'adds, lists, updates and revokes access tokens'), streams)
  addBackupCommands(define, streams)
  addCopyCommand(defining(command, ...PROGRAM_OPTIONS, 'serverIp'), streams)
  const cert = 'creates a simple CA in the current directory, and certificates for nodes and clients'
  addCertificateCommands(group('cert', cert, 'encoding'), streams)

  command.commandsGroup('Other commands:')
  addCompletionCommand(define, streams)
  define('help [command...]', 'shows the options and examples of a command', async (_given, words) =>
    words.reduce(subcommandOf, command).help(),
  )
  extendHelp(command)
  return command
}

/** Runs the supplied program, or starts the REPL. Returns the exit status: 0 if committed, 1 if aborted or failed. */
async function run(given: SharedOptions, streams: Streams): Promise<0 | 1> {
  const { stdin, stdout, stderr } = streams
  const timeoutMs = timeoutOf(given)
  const parameters = parseParameters(given)
  const connect = createConnector(given, streams)
  const isProgram = given.execute !== undefined || given.file !== undefined
  const isInteractive = !isProgram && (given.repl === true || stdin.isTTY === true)
  if (isProgram && given.repl) throw new UsageError('--repl and a program (-e, --file) cannot be used together.')
  if (isInteractive && (given.json || given.encoding !== undefined)) {
    throw new UsageError('--json and --encoding need a program: pass it with -e, --file or standard input.')
  }
  if (isInteractive && (given.dryRun || given.profile))
    throw new UsageError(
      `--${given.dryRun ? 'dry-run' : 'profile'} needs a program: pass it with -e, --file or standard input.`,
    )
  const text = isInteractive ? undefined : await programText(given, streams)
  const terminal = stdin.isTTY === true && stdout.isTTY === true
  // Validate `DECREE_HISTORY` now, so that an invalid path is reported before connecting.
  if (isInteractive && terminal) historyFile()
  try {
    const module =
      given.module === undefined ? undefined : await loadModule(given.module, clusterOf(given), { timeoutMs })
    if (text === undefined) {
      const connection = await connect(false)
      await repl({ ...connection, input: stdin, output: stdout, terminal, timeoutMs, parameters, module })
      connection.session.close()
      return 0
    }
    const { response, sent } = await runTyped(text, module, parameters, async (prepared, values) => {
      const program = encodeProgram(requestText(prepared, given.dryRun, given.profile), values, false, true)
      const willWrite = mayWrite(program.text)
      return withConnection(await connect(willWrite), (session) => session.execute(program, willWrite, { timeoutMs }))
    })
    stdout.write(`${given.json ? responseJson(response) : formatResponse(response, sent, stdout)}\n`)
    // Print any warnings about the program. The JSON output already includes them.
    if (!given.json) for (const note of describeRemarks(response, text)) stderr.write(`${note}\n`)
    return response.$case === 'committed' ? 0 : 1
  } catch (error) {
    const status = reportCommandFailure(error, given.json, streams, text)
    if (text === undefined || given.json || given.module !== undefined || !(error instanceof DecreeError)) return status
    const advice = await adviseOnModule(error, text, '--module', clusterOf(given))
    if (advice !== undefined) stderr.write(`${advice}\n`)
    return status
  }
}

async function programText({ execute: program, file, encoding }: SharedOptions, { stdin }: Streams): Promise<string> {
  if (program !== undefined && file !== undefined) throw new UsageError('-e and --file cannot be used together.')
  if (program !== undefined) return checkArgument(program, '-e')
  if (file === undefined || file === '-') return readInput(stdin, encoding)
  return isDirectory(file) ? readSource(file, encoding) : readText(file, encoding).text
}

function subcommandOf(parent: Command, word: string): Command {
  const command = parent.commands.length === 0 ? parent : parent.commands.find((each) => each.name() === word)
  if (command === undefined) throw new UsageError(unknownCommandMessage(word, parent))
  return command
}

/** Maps command names familiar from other databases to their Decree equivalents. */
const EQUIVALENTS: ReadonlyMap<string, string> = new Map([
  ['set', 'put'],
  ['version', '--version'],
  ...['del', 'rm'].map((word) => [word, `-e 'delete "key";'`] as const),
  ...['keys', 'list', 'ls'].map((word) => [word, 'scan'] as const),
])

function unknownCommandMessage(word: string, { commands }: Command): string {
  const names = commands.map((each) => each.name())
  const meant = EQUIVALENTS.get(word.toLowerCase()) ?? nearestName(word, names)
  if (meant !== undefined) return `${JSON.stringify(word)} is not a command; did you mean ${meant}?`
  const ways = 'pass programs with -e, --file or standard input, and separate servers with commas'
  return `${JSON.stringify(word)} is not a command (available commands: ${names.join(', ')}); ${ways}.`
}

/**
 * Lets users separate server addresses with spaces, by rewriting `--server-ip a:1 b:2` as `--server-ip a:1,b:2`.
 *
 * An extra argument counts as an address if it contains a dot or a colon. Arguments that follow a command such as `get`
 * are left unchanged, because a key like `user:1` would be mistaken for an address.
 */
function joinServers(args: readonly string[]): readonly string[] {
  const joined: string[] = []
  let isList = false
  let hasOperands = false
  for (const argument of args) {
    const last = joined.length - 1
    const isFirst = joined[last] === '--server-ip'
    const isAddress: boolean = isList && (isFirst || (!hasOperands && /^[^-].*[.:]/.test(argument)))
    hasOperands ||= !isAddress && /^(get|put|scan|call|deploy|check|types|migrate|mirror|verify)$/.test(argument)
    if (isAddress && !isFirst) joined[last] += `,${argument}`
    else joined.push(argument)
    isList = isAddress || /^--server-ip(=|$)/.test(argument)
  }
  return joined
}
