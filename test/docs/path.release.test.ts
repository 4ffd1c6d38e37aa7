// Follows the five pages that the README recommends, with the commands and files that they show.
import { spawn } from 'node:child_process'
import { randomInt } from 'node:crypto'
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { afterAll, expect, it, onTestFinished } from 'vitest'
import { CLIENT, killAndWait, runCommand, SERVER } from '../support/commands.ts'
import { leaderOf } from '../support/status.ts'
import { waitFor } from '../support/wait.ts'
import { ROOT, readPage, TUTORIAL } from './blocks.ts'

/**
 * The commands that need the npm registry or would change the machine. The test links the packages and starts the units
 * itself. test/package installs the real package.
 */
const NOT_RUN = /^(npm (pack|install)|ln -s|useradd|ufw|systemctl) .*$/gm

const directory = mkdtempSync(join(tmpdir(), 'decree-path-'))
const project = join(directory, 'bank')
const bin = join(directory, 'bin')
const network = `127.${randomInt(1, 255)}.${randomInt(0, 255)}`
/** The address that `dev` has reported. */
let devAddress = ''
const env = {
  PATH: [bin, join(ROOT, 'node_modules/.bin'), process.env.PATH].join(':'),
  HOME: directory,
  // The application uses the default deadline, so a busy test machine must not cause elections.
  DECREE_SUSPECT: '3s',
  DECREE_ROTATE: 'off',
}
const blocks = TUTORIAL.flatMap((path) => readPage(path).blocks).filter(({ language }) => language !== 'table')

afterAll(() => rmSync(directory, { recursive: true }))

/** Consumes the next block, whose file name or text must contain `expected`. */
function next(expected: string): string {
  const { note = '', text = '' } = blocks.shift() ?? {}
  expect(`${note}\n${text}`).toContain(expected)
  return text
}

/** Substitutes loopback addresses, and a temporary directory for the file system of one of the three machines. */
function localize(text: string, machine = 1): string {
  return text
    .replace(NOT_RUN, '')
    .replaceAll('127.0.0.1:', `${network}.9:`)
    .replaceAll('127.0.0.1', devAddress)
    .replace(/10\.0\.0\.1(?=\.pem|-key|:9464|",\n)/g, `10.0.0.${machine}`)
    .replaceAll('10.0.0.', `${network}.`)
    .replace(/npx |-[go] decree /g, '')
    .replace(/\/(etc|var|backups)\b/g, `${directory}/${machine}/$1`)
    .replaceAll('/opt/decree/bin', bin)
    .replaceAll('/opt/decree/lib', project)
}

function write(path: string, text: string, mode = 0o644): void {
  mkdirSync(dirname(path), { recursive: true })
  writeFileSync(path, `${text}\n`, { mode })
}

function saveNext(name: string): void {
  write(join(project, name), next(name))
}

async function run(script: string, { machine = 1, cwd = project } = {}): Promise<string> {
  const { status, stdout, stderr } = await runCommand(['sh', '-ec', localize(script, machine)], { cwd, env })
  expect(status, `${script}\n${stdout}${stderr}`).toBe(0)
  return stdout.trim()
}

/** Runs a script whose last command keeps running, until it prints `ready`. `stop` presses Ctrl-C. */
async function start(script: string, ready: string, machine = 1): Promise<{ output: string; stop(): Promise<void> }> {
  const child = spawn('sh', ['-ec', localize(script, machine).replace(/.*$/, 'exec $&')], { cwd: project, env })
  onTestFinished(() => killAndWait(child))
  let output = ''
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (data) => (output += data))
  await waitFor(script, () => output.includes(ready) || child.exitCode !== null)
  expect(output).toContain(ready)
  const stop = async () => {
    await killAndWait(child, 'SIGINT')
    // The backup command raises the signal again once it has saved its changes.
    expect([0, 'SIGINT'], output).toContain(child.exitCode ?? child.signalCode)
  }
  return { output, stop }
}

/** Installs a unit with the next block, checks that systemd accepts it, and returns a script that does what the unit would. */
async function nextUnit(name: string): Promise<string> {
  await run(`mkdir -p /etc/systemd/system\n${next(name)}`)
  const unit = readFileSync(localize(`/etc/systemd/system/${name}`), 'utf8')
  write(join(directory, name), localize(unit))
  const verified = await runCommand(['systemd-analyze', 'verify', '--man=no', join(directory, name)])
  expect(verified).toMatchObject({ status: 0, stderr: '' })
  const lines = unit.match(/^(Environment|LogsDirectory|ExecStart)=.*/gm) ?? []
  return lines
    .join('\n')
    .replaceAll('Environment=', 'export ')
    .replace('LogsDirectory=', 'mkdir -p /var/log/')
    .replace('ExecStart=', '')
}

function linkPackages(): void {
  mkdirSync(join(project, 'node_modules'))
  symlinkSync(ROOT, join(project, 'node_modules/decree'))
  symlinkSync(join(ROOT, 'node_modules/@types'), join(project, 'node_modules/@types'))
  for (const [name, script] of Object.entries({ 'decree-client': CLIENT, 'decree-server': SERVER }))
    write(join(bin, name), `#!/bin/sh\nexec '${process.execPath}' '${script}' "$@"`, 0o755)
}

/** Returns the application's output. */
async function buildApplication(): Promise<string> {
  await run(next('npm init'), { cwd: directory })
  linkPackages()
  saveNext('bank.decree')
  // `dev` always listens on 127.0.0.1, where the default ports may belong to the developer's own cluster.
  const port = randomInt(20_000, 32_000)
  const dev = await start(`${next(' dev ')} --port ${port} --http ${port + 1}`, 'bank is deployed')
  devAddress = /running at (\S+),/.exec(dev.output)?.[1] ?? ''
  expect(await run('decree-client check bank.decree 2>&1')).toBe('')
  saveNext('main.ts')
  saveNext('tsconfig.json')
  const output = await run(next('node main.js'))
  expect(output).toBe(next('output'))
  saveNext('bank.test.ts')
  expect(await run(next('node --test'))).toContain('pass 1')
  return output
}

/** Returns the commands that connect a terminal to the new cluster. */
async function deploy(): Promise<string> {
  await run(next('cert init'))
  const install = next('useradd')
  const settings = next('decree.json')
  const unit = await nextUnit('decree.service')
  next('ufw')
  next('systemctl start')
  for (const machine of [1, 2, 3]) {
    await run(install, { machine })
    write(localize('/etc/decree/decree.json', machine), localize(settings, machine))
    await start(unit, 'listening', machine)
  }
  const firstToken = next('token add ops')
  const connect = firstToken.match(/^export .*\n/gm)?.join('') ?? ''
  await waitFor('the cluster', () => run(`${connect}decree-client status`))
  await run(firstToken)
  return connect
}

it('the introduction leads to a typed application, a secured cluster and a restored backup', async () => {
  const output = await buildApplication()
  const connect = await deploy()
  const released = await run(connect + next('deploy bank.decree'))
  expect(released.split(/bank is deployed: \w+\n/)[1]).toBe(output)
  const auditLogs = [1, 2, 3].map((machine) => localize('/var/log/decree/audit.jsonl', machine))
  await waitFor('the audit log', () => auditLogs.some((log) => readFileSync(log, 'utf8').includes('"token":"bank"')))

  const backup = await start(next('--continuous'), 'entries')
  await backup.stop()
  const emptyNode = next('--memory')
  const restore = next('restore')
  const expectRestore = async (script: string, cents: number) => {
    const node = await start(emptyNode, 'listening')
    await leaderOf([localize('127.0.0.1:50061')])
    expect(JSON.parse((await run(script)).split('\n').at(-1) ?? '')).toEqual({ cents })
    await node.stop()
  }
  await expectRestore(restore, 30)

  await run(connect + next('token add backup'))
  await run(next('install'))
  const service = await start(await nextUnit('decree-backup.service'), 'entries')
  next('systemctl enable')
  // This run is later than the full backup, so only the recorded changes contain it.
  await run(`${connect}DECREE_TOKEN=$(cat bank.token) node main.js`)
  await service.stop()
  await expectRestore(restore.replace('backups', '/backups').replace(' get ', ' --token-file ops.token get '), 60)
  expect(blocks).toEqual([])
}, 240_000)
