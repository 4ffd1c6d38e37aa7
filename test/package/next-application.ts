import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { transformSync } from 'esbuild'
import { typeScriptOf } from '../../client/cli/modules/typescript.ts'
import { compileModule } from '../../lang/index.ts'
import { differentStatements } from '../../lang/testing/large.ts'
import { exampleFile, fileIn } from '../docs/blocks.ts'

/** The first request opens everything. Later requests use those objects with their own copy of the library. */
const REPORT = `
import { DecreeError, float, format } from 'decree'
import { administer } from 'decree/admin'
import { storageTests } from 'decree/conformance'
import { directoryStorage } from 'decree/extend'
import { KeyvDecree } from 'decree/keyv'
import { openLocal } from 'decree/local'
import { connectPostgres } from 'decree/postgres'
import { startServer } from 'decree/server'
import { BankAbort, bankClient } from './bank.js'
import { database } from './db.js'

async function open() {
  const { DATA, DECREE_SERVER_IP: address, HTTP_ADDRESS, METRICS_ADDRESS } = process.env
  const local = await openLocal({ directory: DATA + '/local', callTimeoutMs: 60000, noteWarnings: false })
  let parserThreads = 0
  const count = () => parserThreads++
  process.on('worker', count)
  await local.run(${JSON.stringify(differentStatements(80))})
  process.off('worker', count)
  const storage = directoryStorage(DATA + '/server')
  await startServer({ myIp: address, nodeIps: [address], storage, http: HTTP_ADDRESS, metrics: METRICS_ADDRESS, logFormat: 'pretty' })
  return { local, bank: bankClient(local), parserThreads, FirstError: DecreeError }
}

export async function report() {
  const { local, bank, parserThreads, FirstError } = await (globalThis.opened ??= open())
  const db = await database()
  return {
    visits: await local.change('visits', (n) => (n ?? 0) + 1),
    isFirstCopy: FirstError === DecreeError,
    hasParserThread: parserThreads > 0,
    type: (await db.run('return type($x);', { x: float(4) }, { timeoutMs: 60000 })).value,
    isDecreeError: await db.run('return 1 / $n;', { n: 0 }).catch((error) => error instanceof DecreeError),
    isAbort: await bank.fail().catch((error) => error instanceof BankAbort),
    formatted: await format('return   1;'),
    hasExports: [administer, storageTests, KeyvDecree, connectPostgres].every((each) => each.length >= 0),
  }
}`

const VISITS = `
import { openLocal } from 'decree/local'
export const dynamic = 'force-dynamic'
export async function GET() {
  const local = await openLocal({ directory: process.env.DATA, callTimeoutMs: 60000 })
  return Response.json(await local.change('visits', (n) => (n ?? 0) + 1))
}`

const HEADER = `import { report } from '../../report.js'\nexport const dynamic = 'force-dynamic'\n`

export const BANK = fileIn('docs/first-module.md', 'bank.decree')

/**
 * Writes a Next.js application that imports all of the package's exports. It serves a report at /page and at /route, and
 * the manual's live page at /total.html.
 */
export function writeApplication(directory: string): void {
  // Next.js would install TypeScript if it found a TypeScript file.
  const toJavaScript = (text: string) => transformSync(text, { loader: 'ts' }).code
  const files = {
    'db.js': toJavaScript(fileIn('docs/frameworks.md', 'db.ts')),
    'bank.js': toJavaScript(typeScriptOf(compileModule('module bank; export program fail() { abort "no"; }'))),
    'bank.gen.js': toJavaScript(typeScriptOf(compileModule(BANK))),
    'route.js': toJavaScript(fileIn('docs/frameworks.md', 'route.ts')),
    'app/total/route.js': "export { GET } from '../../route.js'",
    'public/follow.js': exampleFile('live-page/follow.js'),
    'public/total.html': fileIn('docs/frameworks.md', 'total.html'),
    'report.js': REPORT,
    'app/visits/route.js': VISITS,
    'app/layout.js': 'export default function Layout({ children }) { return <html><body>{children}</body></html> }',
    'app/page/page.js': `${HEADER}export default async function Page() { return <pre>{JSON.stringify(await report())}</pre> }`,
    'app/route/route.js': `${HEADER}export async function GET() { return Response.json(await report()) }`,
  }
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(directory, name)), { recursive: true })
    writeFileSync(join(directory, name), text)
  }
}
