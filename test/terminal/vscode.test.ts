import { mkdirSync, mkdtempSync, readFileSync, realpathSync, rmSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { runInNewContext } from 'node:vm'
import { expect, it, onTestFinished } from 'vitest'
import { projectRoot } from '../support/commands.ts'

const SCRIPT = 'node_modules/decree/dist/client/main.js'

it('the VS Code extension runs one server for each installation, against a fake of the editor', async () => {
  const home = realpathSync(mkdtempSync(join(tmpdir(), 'decree-vscode-')))
  onTestFinished(() => rmSync(home, { recursive: true }))
  for (const directory of ['app', 'app/[inner]']) {
    mkdirSync(dirname(join(home, directory, SCRIPT)), { recursive: true })
    writeFileSync(join(home, directory, SCRIPT), '')
  }
  const running = new Map<object, readonly unknown[]>()
  class LanguageClient {
    readonly #summary: readonly unknown[]
    constructor(
      _id: string,
      _name: string,
      run: { args: string[] },
      options: { documentSelector: { pattern: string }[] },
    ) {
      this.#summary = [run.args[0], ...options.documentSelector.map(({ pattern }) => pattern)]
    }
    start = () => running.set(this, this.#summary)
    dispose = () => running.delete(this)
    isRunning = () => running.has(this)
  }
  const documentAt = (path: string) => ({ languageId: 'decree', uri: { scheme: 'file', fsPath: join(home, path) } })
  const listeners: ((document: object) => Promise<void>)[] = []
  const workspace = {
    textDocuments: ['app/a', 'app/b', 'app/[inner]/c', 'd'].map(documentAt),
    onDidOpenTextDocument: listeners.push.bind(listeners),
  }
  const fakes: Record<string, object> = { vscode: { workspace }, 'vscode-languageclient/node': { LanguageClient } }
  const exports: Record<string, (context?: object) => Promise<void>> = {}
  runInNewContext(readFileSync(join(projectRoot(), 'docs/editors/vscode/extension.js'), 'utf8'), {
    exports,
    process,
    require: (name: string) => fakes[name] ?? createRequire(import.meta.url)(name),
  })

  await exports.activate!({ subscriptions: [] })
  await listeners[0]!(documentAt('app/src/e'))
  expect([...running.values()]).toEqual([
    [join(home, 'app/[inner]', SCRIPT), `${home}/app/[[]inner]/*`],
    ['lsp', `${home}/*`],
    [join(home, 'app', SCRIPT), `${home}/app/*`, `${home}/app/src/*`],
  ])
  await exports.deactivate!()
  expect(running.size).toBe(0)
})
