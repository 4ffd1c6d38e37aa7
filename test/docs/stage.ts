import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { connectSession } from '../../client/connect.ts'
import { formatValue } from '../../client/json/value.ts'
import { encodeProgram } from '../../client/program/program.ts'
import type { Session } from '../../client/session/session.ts'
import { ProcessCluster } from '../support/cluster.ts'
import { orStop } from '../support/commands.ts'
import { type Page, ROOT } from './blocks.ts'

/** What the examples import besides `decree`, and the types of packages without their own. */
const PACKAGES = ['@types', 'express', 'express-session', 'keyv', 'rate-limiter-flexible', 'unstorage', 'zod']

/** Addresses as the pages show them: three of one machine, or of three machines; with the usual port or none. */
const SHOWN = /(?<![\w.-])(?:127\.0\.0|10\.0\.0)\.([123])(?::50051)?(?![\w:-]|\.\d)/g

/** The text with the nth of `addresses` in place of each nth address that pages show. */
export function withAddresses(text: string, addresses: readonly string[]): string {
  return text.replace(SHOWN, (shown, n: string) => addresses[Number(n) - 1] ?? shown)
}

/** Where the pages are carried out: a running cluster, and a folder for each page in which `decree` can be imported. */
export class Stage {
  readonly cluster: ProcessCluster
  /** Of this test's own. */
  readonly session: Session
  readonly #directory = mkdtempSync(join(tmpdir(), 'decree-docs-'))
  readonly #run = new Set<string>()

  static async open(nodes = 3): Promise<Stage> {
    const cluster = await ProcessCluster.start(nodes, ['--history-time', '300s'])
    const session = await orStop(cluster, () => connectSession({ servers: cluster.addresses, timeoutMs: 30_000 }))
    return new Stage(cluster, session)
  }

  private constructor(cluster: ProcessCluster, session: Session) {
    this.cluster = cluster
    this.session = session
    const modules = join(this.#directory, 'node_modules')
    mkdirSync(modules)
    symlinkSync(ROOT, join(modules, 'decree'))
    for (const name of PACKAGES) symlinkSync(join(ROOT, 'node_modules', name), join(modules, name))
    writeFileSync(join(this.#directory, 'package.json'), '{"type": "module"}')
  }

  folder({ path }: Page): string {
    const folder = join(this.#directory, path.replace(/\W/g, '-'))
    mkdirSync(folder, { recursive: true })
    return folder
  }

  /** Whether this was asked for `script` before. */
  wasRun(script: string): boolean {
    const wasRun = this.#run.has(script)
    this.#run.add(script)
    return wasRun
  }

  /** The text with the cluster's addresses. */
  localize(text: string): string {
    return withAddresses(text, this.cluster.addresses)
  }

  /** Deletes everything, so that what is shown next finds nothing. */
  async clear(): Promise<void> {
    const program = encodeProgram(
      'entries = scan "" limit 400; for key, value in entries { delete key; } return len(entries);',
    )
    for (let isEmpty = false; !isEmpty; ) {
      const answer = await this.session.execute(program, true, { timeoutMs: 30_000 })
      isEmpty = formatValue(answer.value.value, 'compact') === '0'
    }
  }

  async close(): Promise<void> {
    this.session.close()
    await this.cluster.stop()
    rmSync(this.#directory, { recursive: true, force: true })
  }
}
