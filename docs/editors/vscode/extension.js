const { existsSync, realpathSync } = require('node:fs')
const { dirname, join } = require('node:path')
const { window, workspace } = require('vscode')
const { LanguageClient } = require('vscode-languageclient/node')

/** The client of each installation of Decree, and the documents that it serves. The key is '' for the one on the PATH. */
const servers = new Map()
let pending = Promise.resolve()

/** Finds the Decree that Node.js would import from `path`, so that the editor agrees with the project's `check`. */
function installedScript(path) {
  const parent = dirname(path)
  const script = join(parent, 'node_modules/decree/dist/client/main.js')
  if (existsSync(script)) return realpathSync(script)
  return parent === path ? '' : installedScript(parent)
}

/** Selects one directory without its subdirectories, because those can have their own installations. */
function filterOf({ scheme, fsPath }) {
  if (scheme !== 'file') return { language: 'decree', scheme }
  const directory = join(dirname(fsPath), '/').replaceAll('\\', '/')
  return { language: 'decree', scheme, pattern: `${directory.replace(/[[{}*?]/g, '[$&]')}*` }
}

async function serve({ languageId, uri }) {
  if (languageId !== 'decree') return
  const script = uri.scheme === 'file' ? installedScript(uri.fsPath) : ''
  const filter = filterOf(uri)
  const { client: previous, filters = [] } = servers.get(script) ?? {}
  if (filters.some(({ scheme, pattern }) => scheme === filter.scheme && pattern === filter.pattern)) return
  // A running client cannot select more documents, so it is replaced.
  if (previous?.isRunning()) await previous.dispose()
  // On Windows, npm installs commands as batch files.
  const command = script
    ? { command: 'node', args: [script, 'lsp'] }
    : { command: 'decree-client', args: ['lsp'], options: { shell: process.platform === 'win32' } }
  const documentSelector = [...filters, filter]
  const client = new LanguageClient('decree', 'Decree', command, { documentSelector })
  servers.set(script, { client, filters: documentSelector })
  await client.start()
}

exports.activate = ({ subscriptions }) => {
  const open = (document) => {
    pending = pending.then(() => serve(document)).catch((error) => void window.showErrorMessage(`Decree: ${error}`))
    return pending
  }
  subscriptions.push(workspace.onDidOpenTextDocument(open))
  return Promise.all(workspace.textDocuments.map(open))
}

exports.deactivate = async () => {
  await pending
  for (const { client } of servers.values()) if (client.isRunning()) await client.dispose()
}
