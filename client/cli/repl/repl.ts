import type { Readable } from 'node:stream'
import type { ChannelCredentials } from '@grpc/grpc-js'
import { withPreviousLine } from '../../../lang/source.ts'
import { findLiteralKeys } from '../../../lang/tools/completion.ts'
import { parametersIn } from '../../../lang/tools/parameters.ts'
import type { SelectedModule } from '../../../lang/tools/selected-module.ts'
import { quoted } from '../../../lang/tools/visible.ts'
import { PLAIN_CREDENTIALS } from '../../../proto/transport/channel.ts'
import { accessOf, type ClusterConnection, diagnose } from '../../admin/diagnosis.ts'
import { fetchStatusAwaitingLeader } from '../../admin/leader-client.ts'
import { DecreeError } from '../../errors.ts'
import { formatValue } from '../../json/value.ts'
import { splitWords } from '../../program/call-words.ts'
import { describeExplanation } from '../../program/explain-text.ts'
import { encodeProgram, mayWrite, type Parameters } from '../../program/program.ts'
import { convertLanguageErrors } from '../../program/tools.ts'
import type { CallOptions, ProgramResult } from '../../session/call.ts'
import type { Session } from '../../session/session.ts'
import { encodeValue, type Input } from '../../value.ts'
import { asList, asString } from '../../wire/parts.ts'
import { statusTable } from '../admin/status-table.ts'
import { callProgram, parseCallArguments } from '../modules/call.ts'
import { describeError, describeRemarks } from '../output.ts'
import { readValue } from '../parameters.ts'
import { formatCallResponse, formatResponse } from '../pretty.ts'
import { adviseOnModule, loadModule, runTyped } from '../selected-module.ts'
import type { OutputStream } from '../shared-options.ts'
import { checkArgument } from '../text-input.ts'
import { UsageError } from '../usage.ts'
import { type ReplCommand, unknownCommand } from './commands.ts'
import { Editor } from './editor/editor.ts'
import { help, helpOn } from './help.ts'
import type { NodeCommands } from './nodes.ts'
import { LineReader, type Reader, type ReplInput } from './reader.ts'

interface ReplOptions {
  readonly session: Session
  /** The credentials of the session's connections. Default: no TLS and no token. */
  readonly credentials?: ChannelCredentials
  readonly input: Readable
  readonly output: OutputStream
  /**
   * Enables the interactive features: line editing, history, tab completion, and evaluating an expression without
   * `return`. Default false.
   */
  readonly terminal?: boolean
  /** The timeout for each program, in milliseconds. Default 5,000. */
  readonly timeoutMs?: number | undefined
  /** Initial values for program parameters. Default: none. */
  readonly parameters?: Parameters | undefined
  /** The module that is selected until `.use` changes it. Default: none. */
  readonly module?: SelectedModule | undefined
  /** Enables `.kill` and `.start`. */
  readonly nodes?: NodeCommands
  /** The REPL exits when this signal is aborted. */
  readonly signal?: AbortSignal
}

/** The number of keys that are remembered for completion. */
const REMEMBERED_KEYS_MAX = 10_000
const KEYS_SHOWN = 100

/**
 * Lists the keys that start with `$prefix`. Fetches one more key than is shown, to detect whether the list is cut off.
 */
const KEYS_PROGRAM = `keys = [];
for key, value in scan $prefix limit ${KEYS_SHOWN + 1} { keys = keys + [key]; }
return keys;`

/** Reads programs and prints their results, until the end of input or `.quit`. */
export function repl(options: ReplOptions): Promise<void> {
  return new Repl(options).run()
}

class Repl {
  readonly #options: ReplOptions
  readonly #connection: ClusterConnection
  readonly #reader: Reader
  /** Whether to explain the next program instead of running it. Set by a bare `.explain`. */
  #explaining = false
  #timing = false
  #module: SelectedModule | undefined
  /** The database keys seen so far, oldest first. Used for tab completion. */
  readonly #keys = new Set<string>()
  readonly #parameters: Map<string, Input>
  #running: AbortController | undefined

  constructor(options: ReplOptions) {
    this.#options = options
    this.#module = options.module
    this.#connection = { session: options.session, credentials: options.credentials ?? PLAIN_CREDENTIALS }
    this.#parameters = new Map(Object.entries(options.parameters ?? {}))
    const { input, output, terminal = false } = options
    const keys = () => [...this.#keys].sort()
    const abandon = () => {
      this.#explaining = false
    }
    const interrupt = () => {
      this.#running?.abort()
      return this.#running !== undefined
    }
    const canEdit = terminal && process.env.TERM !== 'dumb'
    this.#reader = canEdit
      ? new Editor({ input, output, keys, module: () => this.#module, interrupt, abandon })
      : new LineReader(input, output, terminal)
  }

  async run(): Promise<void> {
    const { signal } = this.#options
    const end = () => {
      this.#running?.abort()
      this.#reader.end()
    }
    signal?.addEventListener('abort', end)
    try {
      for (let typed = await this.#reader.next(); typed !== undefined; typed = await this.#reader.next()) {
        if (signal?.aborted) break
        if ('command' in typed && typed.command.name === '.quit') break
        try {
          await this.#handleInput(typed)
        } catch (error) {
          if (!(error instanceof UsageError)) throw error
          this.#print(`error: ${error.message}`)
        }
      }
    } finally {
      signal?.removeEventListener('abort', end)
      this.#reader.close()
    }
  }

  async #handleInput(typed: ReplInput): Promise<void> {
    if ('command' in typed) return this.#command(typed.command)
    // Turn a bare expression into a program by prepending `return`. The keyword goes on its own line, so that error
    // excerpts show only what the user typed.
    const program = 'program' in typed ? typed.program : `return\n${typed.expression}`
    const isToExplain = this.#explaining
    this.#explaining = false
    checkArgument(program, 'the program')
    await (isToExplain ? this.#explain(program) : this.#send(program, 'expression' in typed))
  }

  async #command({ name, rest }: ReplCommand): Promise<void> {
    switch (name) {
      case '.help':
        return this.#print(rest === '' ? help() : helpOn(rest))
      case '.status':
        return this.#print(
          statusTable(await fetchStatusAwaitingLeader(accessOf(this.#connection)), rest.endsWith('verbose')),
        )
      case '.edit':
        return this.#print('.edit needs a terminal with line editing')
      case '.kill':
      case '.start':
        return this.#controlNode(name, rest)
      case '.explain':
        this.#explaining = rest === ''
        if (!this.#explaining) return this.#explain(rest)
        return this.#print('type the program to explain; an empty line ends it')
      case '.param':
        return this.#print(setParameter(this.#parameters, rest))
      case '.use':
        return this.#use(rest.replace(/;$/, ''))
      case '.call':
        return this.#call(splitWords(rest))
      case '.keys':
        return this.#showKeys(rest)
      case '.time':
        this.#timing = !this.#timing
        return this.#print(this.#timing ? 'timing is on' : 'timing is off')
      default:
        return this.#print(unknownCommand(name))
    }
  }

  async #use(name: string): Promise<void> {
    await this.#request(async (options) => {
      this.#module = name === '' ? undefined : await loadModule(name, accessOf(this.#connection), options)
      return [this.#module ? `using the types, keys and indexes of ${this.#module.name}` : 'using no module']
    })
  }

  async #explain(text: string): Promise<void> {
    this.#rememberKeys(findLiteralKeys(text))
    const { explainStatements } = await import('../../../lang/tools/check-statements.ts')
    try {
      this.#print(describeExplanation(convertLanguageErrors(() => explainStatements(text, this.#module))))
    } catch (error) {
      this.#print(describeError(DecreeError.from(error), text))
    }
  }

  async #controlNode(name: '.kill' | '.start', node: string): Promise<void> {
    const { nodes } = this.#options
    if (nodes === undefined) return this.#print(`${name} works only at the prompt of npm start or decree-start`)
    await this.#request(async ({ signal }) => [await (name === '.kill' ? nodes.kill(node) : nodes.start(node, signal))])
  }

  async #showKeys(prefix: string): Promise<void> {
    await this.#request(async (options) => {
      const { value } = (await this.#execute(KEYS_PROGRAM, { prefix: unquoted(prefix) }, options)).value
      const keys = (asList(value) ?? []).flatMap((item) => asString(item) ?? [])
      this.#rememberKeys(keys)
      if (keys.length === 0) return ['no matching keys']
      const shown = keys.slice(0, KEYS_SHOWN).map((key) => quoted(key))
      return keys.length > KEYS_SHOWN ? [...shown, '… and more'] : shown
    })
  }

  async #send(text: string, isExpression: boolean): Promise<void> {
    if (!isExpression) this.#print('sending request...')
    this.#rememberKeys(findLiteralKeys(text))
    // An expression is sent after a line that contains `return`.
    const located = (message: string) => (isExpression ? withPreviousLine(message) : message)
    await this.#request(
      async (options) => {
        const parameters = parametersOf(this.#parameters, text)
        const { response, sent } = await runTyped(text, this.#module, parameters, (prepared, values) =>
          this.#execute(prepared, values, options),
        )
        this.#rememberKeys(response.value.reads.map(({ key }) => key))
        const notes = describeRemarks(response, text).map(located)
        return [formatResponse(response, sent, this.#options.output), ...notes]
      },
      async (error) => {
        const advice = await this.#adviseOn(error, text)
        return located(describeError(error, text)) + (advice === undefined ? '' : `\n${advice}`)
      },
    )
  }

  async #adviseOn(error: DecreeError, text: string): Promise<string | undefined> {
    if (error.code === 'missing_parameter') return '.param sets one: .param name value'
    return this.#module === undefined ? adviseOnModule(error, text, '.use', accessOf(this.#connection)) : undefined
  }

  async #call([name, ...words]: readonly string[]): Promise<void> {
    if (name === undefined) return this.#print(helpOn('.call'))
    const args = parseCallArguments(words)
    await this.#request(async (options) => {
      const response = await callProgram(this.#options.session, name, args, options)
      return [formatCallResponse(response, name, this.#options.output), ...describeRemarks(response)]
    })
  }

  #execute(text: string, parameters: Parameters, options: CallOptions): Promise<ProgramResult> {
    return this.#options.session.execute(encodeProgram(text, parameters, false, true), mayWrite(text), options)
  }

  /** Calls `send` and prints the resulting lines. If `send` fails, prints the error. Ctrl-C cancels the request. */
  async #request(
    send: (options: CallOptions) => Promise<readonly string[]>,
    describe: (error: DecreeError) => string | Promise<string> = describeError,
  ): Promise<void> {
    const { timeoutMs } = this.#options
    this.#running = new AbortController()
    const startedMs = performance.now()
    try {
      for (const line of await send({ timeoutMs, signal: this.#running.signal })) this.#print(line)
    } catch (thrown) {
      this.#print(await describe(await diagnose(thrown, this.#connection)))
    }
    this.#running = undefined
    if (this.#timing) this.#print(`time: ${(performance.now() - startedMs).toFixed(1)} ms`)
  }

  #rememberKeys(keys: Iterable<string>): void {
    for (const key of keys) {
      this.#keys.delete(key)
      this.#keys.add(key)
    }
    for (const key of this.#keys) {
      if (this.#keys.size <= REMEMBERED_KEYS_MAX) return
      this.#keys.delete(key)
    }
  }

  #print(line: string): void {
    this.#options.output.write(`${line}\n`)
  }
}

/** Parses quoted text, such as `"a\tb"`, as JSON. Returns other text unchanged. */
function unquoted(text: string): string {
  try {
    const value: unknown = JSON.parse(text)
    return typeof value === 'string' ? value : text
  } catch {
    return text
  }
}

/**
 * Runs the `.param` command and returns its output:
 * - `.param name value` sets a parameter.
 * - `.param name` shows one parameter.
 * - `.param` shows all parameters.
 *
 * Throws `UsageError` for invalid input.
 */
function setParameter(values: Map<string, Input>, rest: string): string {
  const [, name, written = ''] = /^\$?([A-Za-z_][A-Za-z0-9_]*)(?:\s*=\s*|\s+|$)(.*)$/s.exec(rest) ?? []
  if (rest !== '' && name === undefined) return 'specify a name and a value: .param key "visits"'
  const source = { from: '.param', asString: 'use double quotes to pass it as a string' }
  if (name !== undefined && written !== '') values.set(name, readValue(name, checkArgument(written, '.param'), source))
  const shown = [...values].filter(([each]) => name === undefined || each === name)
  if (shown.length === 0) return name === undefined ? 'no parameter is set' : `$${name} is not set`
  return shown.map(([each, value]) => `$${each} = ${formatValue(encodeValue(value, each), 'spaced')}`).join('\n')
}

/** Selects only the parameters that the program uses, because the server rejects a request with unused parameters. */
function parametersOf(values: ReadonlyMap<string, Input>, program: string): Parameters {
  const named = parametersIn(program)
  return Object.fromEntries([...values].filter(([name]) => named.includes(name)))
}
