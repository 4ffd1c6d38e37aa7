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

/** Scripts of package.json. */
export const SCRIPTS = (
  JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8')) as { readonly scripts: Readonly<Record<string, string>> }
).scripts

/**
 * Commands that are skipped because they would take minutes or start this test suite recursively. They run on every
 * change or separately. Here we only check that they and their options exist.
 */
const RUN_ELSEWHERE = [
  /^npm (start|test|run check)\b/,
  /^npx vitest run\b/,
  /^npm run spec\b/,
  /^npm run chaos\b/,
  // The exit status depends on timing.
  /^npm run perseus -- --rolling\b/,
  // The exit status also depends on the machine's health.
  /^npm run client .*\bdoctor\b/,
  // Runs until it is stopped. See client/cli/top/top.test.ts.
  /^npm run client .*\btop$/,
  /^npm run (sim|explore) -- --mutants\b/,
  // test/cluster/members.test.ts runs the membership commands, because they need a fourth node.
  /^npm run client .*\bmember (add|remove|replace)\b/,
  // test/cluster/access.test.ts runs the token commands. Here they would lock the other pages' examples out of the
  // cluster.
  /^npm run (--silent )?client .*\btoken (add|list|revoke)\b/,
  /^npm run server .*(--join|10\.0\.0\.4)\b/,
  // test/cluster/tls.test.ts runs nodes and clients with certificates.
  /--(tls-ca|ca) /,
  // The benchmark tools start separate clusters, and run only with `npm run test:all`.
  ...(IS_SHORT ? [/^npm run (bench|perseus|wan)\b/] : []),
  // `.ci/run` runs the simulator and the explorer itself, and test/sim/sim.test.ts prints a trace.
  ...(IS_SHORT ? [/^npm run (--silent )?(sim|explore)\b/] : []),
]

/**
 * Options that shorten a long-running command. The last occurrence of an option wins. Each such command runs once
 * across all pages. Where it appears again, only its options are checked.
 */
const SHORTER: Readonly<Record<string, readonly string[]>> = {
  sim: ['--seeds', '2'],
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

/** Replaces the package's commands with the npm scripts that run them in the repository. */
function asScript(command: string): string {
  return command.replace(/(?<![\w/-])(?:npx )?decree-(client|server)(?= |$)/g, 'npm run $1 --')
}

/** Runs a command in `cwd` against the stage's cluster. Throws if it does not behave as documented. */
export async function carryOut(command: string, stage: Stage, cwd: string): Promise<void> {
  if (RUN_ELSEWHERE.some((pattern) => pattern.test(command))) return checkOptions(command)
  if (command.startsWith('grpcurl ')) return callAsGrpcurl(stage.localize(command))
  const script = /\bnpm run (?:--silent )?([\w-]+)/.exec(command)?.[1]
  if (script === undefined) throw new Error(`the test does not know how to run: ${command}`)
  if (script === 'server' && !command.includes('--help')) return startServer(command, cwd)
  const shorter = SHORTER[script] ?? []
  if (shorter.length > 0 && !command.includes('--trace') && stage.wasRun(script)) return checkOptions(command)
  const line = [onBuild(stage.localize(command)), ...shorter].join(' ')
  const { status, stdout, stderr } = await runCommand(['sh', '-c', line], { cwd, input: 'get "a";\n' })
  if (status !== 0) throw new Error(`${command}: exit status ${status}\n${stdout}${stderr}`)
}

/** Replaces each npm script with the path of the built program that it runs, which avoids npm's output. */
export function onBuild(command: string): string {
  return asScript(command).replace(/npm run (?:--silent )?([\w-]+)(?: --)?/g, (_, script: string) => {
    const program = /^node scripts\/launch\.mjs (\S+)$/.exec(SCRIPTS[script] ?? '')?.[1]
    if (program === undefined) throw new Error(`package.json has no script "${script}" that runs what was built`)
    return `'${process.execPath}' '${join(ROOT, 'dist', `${program}.js`)}'`
  })
}

/** Starts a server on free addresses, and checks that it listens and shuts down cleanly. */
async function startServer(command: string, cwd: string): Promise<void> {
  const addresses = await freeAddresses(3)
  const [http = ''] = await freeAddresses(1)
  const onOwn = withAddresses(command, addresses)
    .replace('--http 127.0.0.1:8080', `--http ${http}`)
    .replace(/--config (\S+)/, (_, name: string) => {
      const file = join(cwd, `own-${name}`)
      writeFileSync(file, withAddresses(readFileSync(join(cwd, name), 'utf8'), addresses))
      return `--config '${file}'`
    })
  // The test needs the log even if the command reduces logging. `exec` replaces the shell, so that the server receives
  // the signal.
  const heard = onBuild(onOwn).replace(/DECREE_LOG_LEVEL=\w+/, 'DECREE_LOG_LEVEL=info')
  const server = spawn('sh', ['-c', `exec env ${heard}`], { cwd })
  let said = ''
  for (const stream of [server.stdout, server.stderr]) stream.on('data', (data: Buffer) => (said += String(data)))
  const ended = once(server, 'close')
  try {
    await waitFor(`the server of: ${command}`, () => said.includes('listening') || server.exitCode !== null)
  } finally {
    server.kill('SIGTERM')
  }
  const [status] = (await ended) as [number | null]
  if (status !== 0 || !said.includes('stopped')) throw new Error(`${command}: exit status ${status}\n${said}`)
}

/** The output of commands that print their help. It is the same for all pages. */
const helpTexts = new Map<string, Promise<string>>()

function helpOf(command: string): Promise<string> {
  const known = helpTexts.get(command)
  if (known !== undefined) return known
  const text = runCommand(['sh', '-c', `${command} --help`], { cwd: ROOT }).then(({ stdout }) => stdout)
  helpTexts.set(command, text)
  return text
}

/** Checks that the test files, script and options named in a command exist. */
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
  const program = onBuild(`npm run ${script}`)
  // The `token` subcommands list their options in separate help texts.
  const words = /\btoken \w+/.exec(given)?.[0]
  const known = (await helpOf(program)) + (words === undefined ? '' : await helpOf(`${program} ${words}`))
  for (const option of options) expect(known, command).toContain(option)
}
