// Checks the formal model: its types, the scenarios, and random traces of a correct cluster. It also checks that the
// invariants catch each cluster that breaks one rule. See README.md.
//
// Usage: node spec/run.mjs [--short | --long] [--seed N]
//
// With --short, it runs a fifth of the traces and skips the broken clusters. It exits with 1 if an invariant is
// violated, a witness never occurs, or a broken cluster is not caught.
import { spawn, spawnSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { fileURLToPath } from 'node:url'
import { parseArgs } from 'node:util'

/** The length of a trace, which is enough for a few leader changes. */
const STEPS = 80

const INVARIANTS = [
  'oneDecreePerSlot',
  'oneProposalPerBallotAndSlot',
  'chosenIsHeld',
  'onlyChosenIsMerged',
  'marksAreTrue',
  'leaderIsComplete',
  'promisesNeverFall',
  'floorIsComplete',
  'storesAddUp',
  'tombstonesAreHeld',
]

const WITNESSES = [
  'slotThreeIsChosen',
  'twoLead',
  'leaderIsOvertaken',
  'decreeIsProposedAgain',
  'chosenIsProposedAgain',
  'ownIsMergedByA3',
  'ownIsMergedByA4',
  'missingIsAnswered',
  'noticeIsHeard',
  'votesAreHeard',
  'leaderIsCompleted',
  'nodeCatchesUp',
  'tombstoneIsCollected',
  'wholeSnapshotIsTaken',
  'deletedKeyIsDropped',
  'leaderBelowFloorIsCompleted',
  'memberIsAdded',
  'memberIsRemoved',
  'changeIsProposedAgain',
  'newMembersElect',
]

/**
 * The modules of broken.qnt, each with a seed that quickly finds its violation. If the model changes, finding the
 * violation may take a few hundred more traces.
 */
const BROKEN = {
  withoutSlotCheck: '0x24be5',
  withoutPrevious: '0x207642',
  writesBeforeMissing: '0xd3dd4',
  withoutOriginCheck: '0x749c2',
  withoutNoticeCheck: '0x10e5e4',
  countsAnyBallot: '0x7ddb6',
  trustsApplied: '0x28675',
  usesBallotTwice: '0x1',
  forgetsAccepted: '0x1',
  leadsIncomplete: '0x80f',
  collectsBeyondComplete: '0x170d',
  withoutFloorCheck: '0x1',
  tellsEarlierFloor: '0x5ff5',
  keepsAbsentRows: '0x1',
  dropsTombstones: '0x8e7a',
  ignoresLatePatch: '0xadb51',
  endsBelowFloor: '0x7741',
  completesWithoutFloors: '0x1ef6',
  changesTwoAtOnce: '0x7f0',
  changesTooSoon: '0x19d83',
  countsLearners: '0x1',
}

process.chdir(fileURLToPath(new URL('.', import.meta.url)))
const { long: isLong, short: isShort, seed } = options()
const problems = []
const startedAt = Date.now()

install()

const quint = fileURLToPath(import.meta.resolve('@informalsystems/quint/dist/src/cli.js'))
// Quint also checks the types of everything that it runs.
const typeChecks = [
  () => mustPass('types', ['typecheck', 'scenarios.qnt']),
  () => mustPass('types of the broken variants', ['typecheck', 'broken.qnt']),
]
await inParallel([
  ...(isShort ? [] : typeChecks),
  () => mustPass('scenarios', scenariosOf('scenarios')),
  () => mustPass('scenarios of removals', scenariosOf('removals')),
])

const witnessed = new Map(WITNESSES.map((name) => [name, 0]))
const simulations = Object.entries({ three: 100, collecting: 150, changing: 100 }).map(([name, traces], index) =>
  sound(name, (seed ?? 1) + index, isLong ? 5000 : isShort ? traces / 5 : traces),
)
if (isLong) simulations.push(sound('five', seed ?? 5, 1000))
const alarms = Object.entries(isShort ? {} : BROKEN).map(([name, known]) =>
  broken(name, seed ?? known, isLong ? 20_000 : 1000),
)
await inParallel([...simulations, ...alarms])

for (const [name, traces] of witnessed) {
  say(`${traces.toString().padStart(6)} traces: ${name}`)
  if (traces === 0) problems.push(`Coverage gap: ${name} was not true in any trace.`)
}
say(`${Math.round((Date.now() - startedAt) / 1000)} s`)
for (const problem of problems) say(problem)
process.exitCode = problems.length === 0 ? 0 : 1

/** Checks random traces of a correct cluster. */
function sound(module, from, traces) {
  return async () => {
    const { status, output } = await run(simulation('cluster.qnt', module, from, traces, ['--witnesses', ...WITNESSES]))
    if (output.includes('[violation]')) {
      problems.push(`The protocol is violated (${violated(output)}). ${replay('cluster.qnt', module, output)}`)
    } else if (status !== 0) {
      problems.push(`The simulation of ${module} failed:\n${output}`)
    }
    for (const [, name, count] of output.matchAll(/(\w+) was witnessed in (\d+) trace/g)) {
      witnessed.set(name, (witnessed.get(name) ?? 0) + Number(count))
    }
    if (status === 0) say(`ok: ${traces} traces of ${STEPS} steps, ${module}, seed ${from}`)
  }
}

/** Runs random traces of a cluster that breaks a rule, until a trace violates an invariant. */
function broken(module, from, traces) {
  return async () => {
    const { output } = await run(simulation('broken.qnt', module, from, traces))
    if (output.includes('[violation]')) {
      say(`caught: ${module}, seed ${from}, by ${violated(output)}`)
    } else if (output.includes('[ok]')) {
      problems.push(`${module} went unnoticed for ${traces} traces from seed ${from}: the invariants are too weak.`)
    } else {
      problems.push(`The simulation of ${module} failed:\n${output}`)
    }
  }
}

function simulation(file, module, from, traces, more = []) {
  const sizes = [`--max-samples=${traces}`, `--max-steps=${STEPS}`, `--seed=${from}`, '--verbosity=1']
  // The TypeScript backend ships with the package, whereas the default backend would have to be downloaded.
  return ['run', file, `--main=${module}`, '--backend=typescript', ...sizes, '--invariants', ...INVARIANTS, ...more]
}

function violated(output) {
  return INVARIANTS.filter((name) => output.includes(`❌ ${name}`)).join(', ')
}

/** The command that prints a violation as a readable trace. */
function replay(file, module, output) {
  const [, found] = /--seed=(\w+)/.exec(output) ?? []
  const hidden = ['nodes', 'phases', 'network', 'history', 'away'].map((name) => `walk::protocol::${name}`)
  const check = `--backend=typescript --max-steps=${STEPS} --invariants ${INVARIANTS.join(' ')}`
  return `To reproduce:
  cd spec && npx quint run ${file} --main=${module} --seed=${found} ${check} --hide ${hidden.join(' ')}`
}

function scenariosOf(module) {
  return ['test', 'scenarios.qnt', `--main=${module}`, '--backend=typescript', '--max-samples=5', '--seed=1']
}

async function mustPass(what, args) {
  const { status, output } = await run(args)
  if (status === 0) return say(`ok: ${what}`)
  say(`${output}\nThe ${what} of the model failed.`)
  process.exit(1)
}

/** Runs quint. */
function run(args) {
  return new Promise((resolve, reject) => {
    const child = spawn(process.execPath, [quint, ...args], { stdio: ['ignore', 'pipe', 'pipe'] })
    let output = ''
    for (const stream of [child.stdout, child.stderr]) {
      stream.setEncoding('utf8').on('data', (text) => {
        output += text
      })
    }
    child.on('error', reject)
    child.on('close', (status) => resolve({ status, output }))
  })
}

async function inParallel(jobs) {
  const waiting = [...jobs]
  const worker = async () => {
    for (let job = waiting.shift(); job !== undefined; job = waiting.shift()) await job()
  }
  await Promise.all(Array.from({ length: availableParallelism() }, worker))
}

/** Installs the model's tools in this directory, so that they do not add to the main project's dependencies. */
function install() {
  const digest = createHash('sha256')
  for (const name of ['package.json', 'package-lock.json']) digest.update(readFileSync(name))
  const wanted = digest.digest('hex')
  const stamp = 'node_modules/.decree'
  if (existsSync(stamp) && readFileSync(stamp, 'utf8') === wanted) return
  say('installing quint ...')
  const npm = spawnSync('npm', ['install', '--no-save', '--no-audit', '--no-fund', '--loglevel=error'], {
    encoding: 'utf8',
  })
  if (npm.status !== 0) {
    say(`npm install failed in spec/.\n${npm.stdout ?? ''}${npm.stderr ?? ''}${npm.error?.message ?? ''}`)
    process.exit(1)
  }
  writeFileSync(stamp, wanted)
}

function options() {
  try {
    const flag = { type: 'boolean', default: false }
    const { values } = parseArgs({ options: { long: flag, short: flag, seed: { type: 'string' } } })
    const seed = values.seed === undefined ? undefined : Number(values.seed)
    if (seed !== undefined && !(Number.isSafeInteger(seed) && seed > 0)) {
      throw new Error(`--seed needs a positive integer, not ${values.seed}.`)
    }
    return { long: values.long, short: values.short, seed }
  } catch (error) {
    say(error.message)
    process.exit(1)
  }
}

function say(text) {
  process.stdout.write(`${text}\n`)
}
