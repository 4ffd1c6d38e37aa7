import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { runClient } from '../../client/testing/run-client.ts'
import { compileModule } from '../../lang/module/module.ts'
import { ProcessCluster } from '../support/cluster.ts'
import { connect } from '../support/patience.ts'
import { Random } from '../support/random.ts'
import { exampleFile, fileIn, readPage } from './blocks.ts'

const { path, blocks } = readPage('docs/changing-data.md')
const PLANS = ['solo', 'team', 'site']
/** The first version that reads `quantity`. */
const RENAMED = 4

const billing = (version: number) => exampleFile(`billing/billing-${version}.decree`)

/** Applies a `diff` block of the page. Its hunks have no line numbers, and are separated by empty lines. */
function applyDifferences(source: string, differences: string): string {
  let patched = `\n${source}`
  for (const hunk of differences.split('\n\n')) {
    const without = (sign: string) => {
      const lines = hunk.split('\n').filter((line) => !line.startsWith(sign))
      return `\n${lines.map((line) => line.slice(1)).join('\n')}\n`
    }
    const parts = patched.split(without('+'))
    expect(parts, hunk).toHaveLength(2)
    patched = parts.join(without('-'))
  }
  return patched.slice(1)
}

it('the printed module and its differences match the example files', () => {
  expect(fileIn(path, 'billing-1.decree')).toBe(billing(1))
  const differences = blocks.filter(({ language }) => language === 'diff')
  expect(differences.map(({ note }) => note)).toEqual([2, 3, 4, 5, 6].map((version) => `billing-${version}.decree`))
  for (const [n, { note, text }] of differences.entries())
    expect(applyDifferences(billing(n + 1), text), note).toBe(billing(n + 2))
})

it('every step of "Changing stored data" keeps all records and totals right while older code writes', async () => {
  await using cluster = await ProcessCluster.start(1)
  await using db = await connect({ servers: cluster.addresses })
  for (const { language, note, text } of blocks.filter(({ note }) => note.endsWith('.decree')))
    writeFileSync(join(cluster.directory, note), language === 'diff' ? exampleFile(`billing/${note}`) : text)
  const run = (line: string) => {
    const words = line.replace('127.0.0.1', cluster.addresses.join()).split(' ').slice(1)
    return runClient(words.map((word) => (word.endsWith('.decree') ? join(cluster.directory, word) : word)))
  }
  const random = new Random(1)
  const expected = new Map([['ann', { plan: 'team', seats: 1 }]])
  let version = 1

  type Call = (program: string, args: Record<string, string | number>) => Promise<{ value?: unknown }>
  const stored: Call = (program, args) => db.call(`billing.${program}`, args)
  const sentBy = (version: number): Call => {
    const { programs } = compileModule(billing(version))
    return (program, args) => db.run(programs.find(({ name }) => name === program)!.text, args)
  }
  const writeAndCompareTotals = async (call: Call) => {
    const id = `c${random.below(400)}`
    const seats = 1 + random.below(50)
    const old = random.below(3) > 0 ? expected.get(id) : undefined
    const plan = old?.plan ?? random.pick(PLANS)
    await (old ? call('resize', { id, seats }) : call('subscribe', { id, plan, seats }))
    expected.set(id, { plan, seats })
    const totals = await Promise.all(PLANS.map(async (plan) => (await call('revenue', { plan })).value))
    const subs = [...expected.values()]
    expect(totals).toEqual(
      PLANS.map((plan) => subs.reduce((sum, sub) => sum + (sub.plan === plan ? 900 * sub.seats : 0), 0)),
    )
  }

  const commands = blocks.filter(({ language }) => language === 'sh').flatMap(({ text }) => text.split('\n'))
  for (const command of commands.splice(0, 2)) expect(await run(command)).toMatchObject({ status: 0 })
  for (let n = 0; n < 200; n++) await writeAndCompareTotals(stored)

  for (const command of commands) {
    if (command.includes(' --allow-breaking'))
      expect((await run(command.replace(' --allow-breaking', ''))).stderr, command).toContain('could break its callers')
    let isRunning = true
    const running = run(command).finally(() => (isRunning = false))
    while (isRunning) await writeAndCompareTotals(stored)
    const { status, stdout, stderr } = await running
    expect(status, `${command}\n${stderr}`).toBe(0)
    expect(stdout).not.toMatch(/leaves out|nothing to do/)

    const before = version
    version = Number(/deploy billing-(\d)/.exec(command)?.[1] ?? version)
    // An instance that sends its programs outlives the deployment of the adjacent version.
    const straggler = Math.abs(version - before) === 1 ? sentBy(before) : stored
    for (let n = 0; n < 20; n++) await writeAndCompareTotals(n % 2 === 0 ? stored : straggler)
    const found = await Promise.all([...expected.keys()].map(async (id) => (await stored('find', { id })).value))
    const size = version < RENAMED ? 'seats' : 'quantity'
    expect(found, command).toMatchObject([...expected.values()].map(({ plan, seats }) => ({ plan, [size]: seats })))
  }
  expect(version).toBe(6)
  const late = await run('decree-client --server-ip 127.0.0.1 deploy billing-3.decree --allow-breaking')
  expect(late.stderr).toContain(`${expected.size} unreadable`)
}, 180_000)
