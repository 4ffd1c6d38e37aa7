const { existsSync } = require('node:fs')
const { join } = require('node:path')
const { workspace } = require('vscode')
const { LanguageClient } = require('vscode-languageclient/node')

let client

/** Prefers the workspace's own version of Decree, so that the editor agrees with the project's `check`. */
function serverCommand() {
  const script = (workspace.workspaceFolders ?? [])
    .map(({ uri }) => join(uri.fsPath, 'node_modules/decree/dist/client/main.js'))
    .find((path) => existsSync(path))
  if (script !== undefined) return { command: 'node', args: [script, 'lsp'] }
  // On Windows, npm installs commands as batch files.
  return { command: 'decree-client', args: ['lsp'], options: { shell: process.platform === 'win32' } }
}

exports.activate = () => {
  client = new LanguageClient('decree', 'Decree', serverCommand(), { documentSelector: [{ language: 'decree' }] })
  return client.start()
}

exports.deactivate = () => client?.stop()
