import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect } from 'vitest'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { runCommand } from '../support/commands.ts'
import { IS_SHORT } from '../support/rounds.ts'
import { waitFor } from '../support/wait.ts'
import { type Block, ROOT } from './blocks.ts'
import { callAsGrpcurl } from './grpcurl.ts'
import { type Stage, withAddresses } from './stage.ts'

/** The npm scripts defined in package.json. */
export const SCRIPTS = (
  JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8')) as { readonly scripts: Readonly<Record<string, string>> }
).scripts

/**
 * Commands that this test does not run, mostly because they would take minutes or start the test suite recursively.
 * They are tested separately, so here we only check that the commands and their options exist.
 */
const RUN_ELSEWHERE = [
  /^npm (start|test|run check)\b/,
  /^npx vitest run\b/,
  /^npm run spec\b/,
  /^npm run (chaos|damage)\b/,
  // These benchmarks take minutes, or their exit status depends on timing. Each has a test in bench/.
  /^npm run bench -- (outages|regions|large-store|builds)\b/,
  // Skipped because the exit status of `doctor` depends on the health of the test machine.
  /^npm run client .*\bdoctor\b/,
  // `top` runs until it is interrupted. client/cli/top/top.merge.test.ts covers it.
  /^npm run client .*\btop$/,
  /^npm run (sim|life|storage|explore) -- --mutants\b/,
  // Skipped because membership changes need a fourth node. test/cluster/members.timing.release.test.ts covers them.
  /^npm run client .*\bmember (add|remove|replace)\b/,
  // Skipped because adding a token would turn on access control and lock the remaining examples out of the shared
  // cluster. test/cluster/access.test.ts covers the token commands.
  /^npm run (--silent )?client .*\btoken (add|list|update|suspend|resume|extend|revoke)\b/,
  /^npm run server .*(--join|10\.0\.0\.4)\b/,
  // Skipped because these commands need certificates. test/cluster/tls.timing.release.test.ts covers TLS.
  /--(tls-ca|ca) /,
  // The benchmark tools start separate clusters, and run only with `npm run test:all`.
  ...(IS_SHORT ? [/^npm run bench\b/] : []),
  // Skip the simulator and the explorer in the short version of this test. The release check runs both separately, and
  // test/sim/sim.release.test.ts covers trace output.
  ...(IS_SHORT ? [/^npm run (--silent )?(sim|explore)\b/] : []),
]

/**
 * Options that make slow scripts finish quickly. They override the options in the documented command.
 *
 * To save more time, we normally run only the first example of each script. The remaining examples are just checked for
 * unknown options.
 */
const QUICK_RUN_OPTIONS: Readonly<Record<string, readonly string[]>> = {
  sim: ['--seeds', '2'],
  life: ['--seeds', '2'],
  explore: ['--minutes', '0.02'],
  bench: ['--callers', '4', '--keys', '50', '--warm-up', '0.1', '--seconds', '0.3'],
}

/** Returns a block's commands, with comments removed and continuation lines joined. */
export function commandsOf({ text }: Block): readonly string[] {
  return text
    .replaceAll('\\\n', ' ')
    .split('\n')
    .map((line) => asScript(line.trim()))
    .filter((line) => line !== '' && !line.startsWith('#'))
}

/** Replaces `decree-client` and `decree-server` in a command with the equivalent npm scripts. */
function asScript(command: string): string {
  return command.replace(/(?<![\w/-])(?:npx )?decree-(client|server)(?= |$)/g, 'npm run $1 --')
}

/** Runs a command in `cwd` against the test cluster. Throws if the command does not behave as documented. */
export async function runDocumentedCommand(command: string, stage: Stage, cwd: string): Promise<void> {
  if (RUN_ELSEWHERE.some((pattern) => pattern.test(command))) return checkOptions(command)
  if (command.startsWith('grpcurl ')) return callAsGrpcurl(stage.localize(command))
  const script = /\bnpm run (?:--silent )?([\w-]+)/.exec(command)?.[1]
  if (script === undefined) throw new Error(`the test does not know how to run: ${command}`)
  if (script === 'server' && !command.includes('--help')) return startServer(command, cwd)
  const shorter = QUICK_RUN_OPTIONS[script] ?? []
  if (shorter.length > 0 && !command.includes('--trace') && stage.wasRun(script)) return checkOptions(command)
  const line = [withCompiledScripts(stage.localize(command)), ...shorter].join(' ')
  const { status, stdout, stderr } = await runCommand(['sh', '-c', line], { cwd, input: 'get "a";\n' })
  if (status !== 0) throw new Error(`${command}: exit status ${status}\n${stdout}${stderr}`)
}

/** Rewrites each `npm run` in a command to run the compiled script directly, so that npm adds no output of its own. */
export function withCompiledScripts(command: string): string {
  return asScript(command).replace(/npm run (?:--silent )?([\w-]+)(?: --)?/g, (_, script: string) => {
    const program = /^node scripts\/launch\.mjs (\S+)$/.exec(SCRIPTS[script] ?? '')?.[1]
    if (program === undefined) throw new Error(`package.json has no script "${script}" that runs a compiled file`)
    return `'${process.execPath}' '${join(ROOT, 'dist', `${program}.js`)}'`
  })
}

/** Starts a server on free addresses, and checks that it listens and shuts down cleanly. */
async function startServer(command: string, cwd: string): Promise<void> {
  const addresses = await freeAddresses(3)
  const [http = ''] = await freeAddresses(1)
  const onFreeAddresses = withAddresses(command, addresses)
    .replace('--http 127.0.0.1:8080', `--http ${http}`)
    .replace(/--config (\S+)/, (_, name: string) => {
      const file = join(cwd, `own-${name}`)
      writeFileSync(file, withAddresses(readFileSync(join(cwd, name), 'utf8'), addresses))
      return `--config '${file}'`
    })
  // Force the log level to `info`, because the test waits for a log message. Also start the server with `exec`, so that
  // SIGTERM goes to the server rather than to the shell.
  const commandLine = withCompiledScripts(onFreeAddresses).replace(/DECREE_LOG_LEVEL=\w+/, 'DECREE_LOG_LEVEL=info')
  const server = spawn('sh', ['-c', `exec env ${commandLine}`], { cwd })
  let said = ''
  for (const stream of [server.stdout, server.stderr]) stream.on('data', (data: Buffer) => (said += String(data)))
  const ended = once(server, 'close')
  try {
    await waitFor(`the server started by: ${command}`, () => said.includes('listening') || server.exitCode !== null)
  } finally {
    server.kill('SIGTERM')
  }
  const [status] = (await ended) as [number | null]
  if (status !== 0 || !said.includes('stopped')) throw new Error(`${command}: exit status ${status}\n${said}`)
}

/** Caches the `--help` output of each command across all pages. */
const helpTexts = new Map<string, Promise<string>>()

function helpOf(command: string): Promise<string> {
  const known = helpTexts.get(command)
  if (known !== undefined) return known
  const text = runCommand(['sh', '-c', `${command} --help`], { cwd: ROOT }).then(({ stdout }) => stdout)
  helpTexts.set(command, text)
  return text
}

/** Checks that a command refers only to existing test files, scripts and options. */
async function checkOptions(command: string): Promise<void> {
  const tests = /^npx vitest run (.*)$/.exec(command)?.[1]
  if (tests !== undefined) {
    for (const path of tests.split(' ')) expect([path, existsSync(join(ROOT, path))]).toEqual([path, true])
    return
  }
  const [, script = '', given = ''] = /^npm (?:run )?(?:--silent )?([\w-]+)(?: -- (.*))?$/.exec(command) ?? []
  expect(SCRIPTS, command).toHaveProperty([script])
  const options = given.split(' ').filter((word) => word.startsWith('--'))
  if (options.length === 0) return
  const program = withCompiledScripts(`npm run ${script}`)
  // The subcommands of `token` and `bench` list their options in separate help texts.
  const words = (script === 'bench' ? /^\w[\w-]*/ : /\btoken \w+/).exec(given)?.[0]
  const known = (await helpOf(program)) + (words === undefined ? '' : await helpOf(`${program} ${words}`))
  for (const option of options) expect(known, command).toContain(option)
}
