import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { administer } from '../../client/admin.ts'
import { connectSession } from '../../client/connect.ts'
import { formatValue } from '../../client/json/value.ts'
import { encodeProgram } from '../../client/program/program.ts'
import type { Session } from '../../client/session/session.ts'
import { ProcessCluster } from '../support/cluster.ts'
import { stopOnError } from '../support/commands.ts'
import { type Page, ROOT } from './blocks.ts'

/**
 * The third-party packages that examples import, plus `@types` for the packages that ship without type declarations.
 */
const PACKAGES = ['@types', 'express', 'express-session', 'keyv', 'rate-limiter-flexible', 'unstorage', 'zod']

/**
 * Matches the node addresses used in the manual: 127.0.0.1 to 127.0.0.3 and 10.0.0.1 to 10.0.0.3, with or without the
 * default port.
 */
const EXAMPLE_ADDRESS = /(?<![\w.-])(?:127\.0\.0|10\.0\.0)\.([123])(?::50051)?(?![\w:-]|\.\d)/g

/** Replaces the manual's three example node addresses in `text` with the corresponding elements of `addresses`. */
export function withAddresses(text: string, addresses: readonly string[]): string {
  return text.replace(EXAMPLE_ADDRESS, (shown, n: string) => addresses[Number(n) - 1] ?? shown)
}

/**
 * The environment for running the manual's examples. It provides a cluster, and a folder for each page of the manual.
 * Scripts in these folders can import `decree`.
 */
export class Stage {
  readonly cluster: ProcessCluster
  /** The client session that the test uses to run example programs and to clear the store. */
  readonly session: Session
  readonly #directory = mkdtempSync(join(tmpdir(), 'decree-docs-'))
  readonly #scriptsRun = new Set<string>()

  static async open(nodes = 3): Promise<Stage> {
    const cluster = await ProcessCluster.start(nodes, ['--history-time', '300s', '--suspect', '3s'])
    const session = await stopOnError(cluster, () => connectSession({ servers: cluster.addresses, timeoutMs: 30_000 }))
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

  /** Records that `script` has been run. Returns true if it had been run before. */
  wasRun(script: string): boolean {
    const wasRun = this.#scriptsRun.has(script)
    this.#scriptsRun.add(script)
    return wasRun
  }

  /** Replaces the manual's example addresses in `text` with the addresses of the test cluster. */
  localize(text: string): string {
    return withAddresses(text, this.cluster.addresses)
  }

  /** Deletes all keys, so that the next example starts with an empty store. */
  async clear(): Promise<void> {
    const program = encodeProgram(
      'entries = scan "" limit 400; for key, value in entries { delete key; } return len(entries);',
    )
    for (let isEmpty = false; !isEmpty; ) {
      const answer = await this.session.execute(program, true, { timeoutMs: 30_000 })
      isEmpty = formatValue(answer.value.value, 'compact') === '0'
    }
  }

  /** Deletes all keys, modules and indexes, so that a page does not depend on the previous ones. */
  async reset(): Promise<void> {
    await this.clear()
    const { modules } = administer(this.cluster.addresses)
    for (const { name } of await modules.list()) await modules.remove(name)
    for (const { id } of await modules.listIndexes()) await modules.removeIndex(id)
  }

  async close(): Promise<void> {
    this.session.close()
    await this.cluster.stop()
    rmSync(this.#directory, { recursive: true, force: true })
  }
}
