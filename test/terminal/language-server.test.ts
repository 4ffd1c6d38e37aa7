import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { expect, it, onTestFinished } from 'vitest'
import { createMessageConnection } from 'vscode-languageserver/node'
import { CLIENT } from '../support/commands.ts'

it("the language server outlives an editor's process that it cannot see, and exits when its input closes", async () => {
  // Run each periodic check immediately, instead of waiting for it.
  const hurry = 'data:text/javascript,globalThis.setInterval = (check) => check()'
  const server = spawn(process.execPath, ['--import', hurry, CLIENT, 'lsp'])
  onTestFinished(() => void server.kill())
  const exited = once(server, 'exit')
  const editor = createMessageConnection(server.stdout, server.stdin)
  editor.listen()
  // This id is above the highest process id of Linux and macOS.
  const response = editor.sendRequest('initialize', { processId: 2 ** 22 + 1, rootUri: null, capabilities: {} })
  expect(await Promise.race([response, exited])).toMatchObject({ serverInfo: { name: 'decree' } })
  server.stdin.end()
  await exited
})
