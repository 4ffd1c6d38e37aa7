import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { text as readAll } from 'node:stream/consumers'
import { fileURLToPath } from 'node:url'

/** The paths of the compiled server and client entry points. */
export const SERVER = join(projectRoot(), 'dist/node/main.js')
export const CLIENT = join(projectRoot(), 'dist/client/main.js')

/** The result of a command. */
export interface CommandResult {
  /** Null if the command was terminated by a signal. */
  readonly status: number | null
  readonly signal: NodeJS.Signals | null
  readonly stdout: string
  readonly stderr: string
}

interface RunOptions {
  /** The text to write to standard input before closing it. */
  readonly input?: string
  readonly cwd?: string
  readonly env?: NodeJS.ProcessEnv
  /** The time limit. By default there is none. */
  readonly msMax?: number
}

/** Runs a command to completion. Throws an Error if it exceeds the time limit. */
export async function runCommand(
  command: readonly string[],
  { input = '', cwd, env, msMax }: RunOptions = {},
): Promise<CommandResult> {
  const [file = '', ...args] = command
  const child = spawn(file, args, { cwd, env, timeout: msMax, killSignal: 'SIGKILL' })
  const said = Promise.all([readAll(child.stdout), readAll(child.stderr)])
  // The child may exit without reading all of its input.
  child.stdin.on('error', () => undefined)
  child.stdin.end(input)
  const [status, signal] = (await once(child, 'exit')) as [number | null, NodeJS.Signals | null]
  if (signal === 'SIGKILL') throw new Error(`${args.join(' ')} did not exit within ${msMax} ms`)
  const [stdout, stderr] = await said
  return { status, signal, stdout, stderr }
}

/**
 * Runs a compiled script to completion. `before` is an optional wrapper command. The default timeout of 20 s is meant
 * only to catch a script that hangs.
 */
export function run(
  script: string,
  args: readonly string[],
  { before = [], msMax = 60_000, ...options }: RunOptions & { readonly before?: readonly string[] } = {},
): Promise<CommandResult> {
  return runCommand([...before, process.execPath, script, ...args], { msMax, ...options })
}

/** Runs `use` and returns its result. If `use` throws, stops `started` and rethrows the error. */
export async function stopOnError<T>(started: { stop(): Promise<void> }, use: () => Promise<T>): Promise<T> {
  try {
    return await use()
  } catch (error) {
    await started.stop()
    throw error
  }
}

/** Kills a process and waits for it to exit. Does nothing if it has already exited. */
export async function killAndWait(child: ChildProcess | null, signal: NodeJS.Signals = 'SIGKILL'): Promise<void> {
  if (child === null || child.exitCode !== null || child.signalCode !== null) return
  const ended = once(child, 'exit')
  child.kill(signal)
  await ended
}

/**
 * Runs a server that is expected to fail, and returns its error message. Also checks the following, and throws an Error
 * if a check fails:
 * - The exit status is 1.
 * - The message is a single sentence without a stack trace.
 * - Standard error is empty.
 */
export async function fatalErrorOf(args: readonly string[], before: readonly string[] = []): Promise<string> {
  const { status, signal, stdout, stderr } = await run(SERVER, [...args, '--log-format', 'json'], { before })
  const lines = stdout.trim().split('\n')
  const last = parseLine(lines.at(-1) ?? '')
  const isPlain = last?.level === 60 && last.err === undefined && /^[^\n]+\.$/.test(last.msg)
  if (status !== 1 || !isPlain || stderr !== '') {
    throw new Error(
      `the server exited with ${signal ?? status}. Standard output:\n${stdout}\nStandard error:\n${stderr}`,
    )
  }
  return last.msg
}

/** Parses a JSON log line. Returns null if it is not valid JSON. */
function parseLine(line: string): { readonly level: number; readonly msg: string; readonly err?: unknown } | null {
  try {
    return JSON.parse(line) as { readonly level: number; readonly msg: string }
  } catch {
    return null
  }
}

/** Returns the directory that contains package.json, whether this code runs from source or from a build. */
export function projectRoot(): string {
  let folder = dirname(fileURLToPath(import.meta.url))
  while (!existsSync(join(folder, 'package.json'))) {
    if (folder === dirname(folder)) throw new Error('there is no package.json above this file')
    folder = dirname(folder)
  }
  return folder
}
