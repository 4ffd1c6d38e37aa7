import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { expect, it, onTestFinished } from 'vitest'
import { createMessageConnection } from 'vscode-languageserver/node'
import { CLIENT } from '../support/commands.ts'
import { waitFor } from '../support/wait.ts'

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

it('the language server works across the saved and unsaved files of a module', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'decree-editor-'))
  const server = spawn(process.execPath, [CLIENT, 'lsp'])
  onTestFinished(() => {
    server.kill()
    rmSync(directory, { recursive: true })
  })
  const uriOf = (name: string) => pathToFileURL(join(directory, `${name}.decree`)).href
  const orders = uriOf('orders')
  const stock = uriOf('stock')
  const fees = uriOf('fees')
  writeFileSync(new URL(stock), 'module shop;\r\n\r\nprogram take(): {left: int} { return {left: fee()}; }')
  writeFileSync(new URL(uriOf('other')), 'module other; program take() {}')
  const editor = createMessageConnection(server.stdout, server.stdin)
  const problems = new Map<string, number>()
  editor.onNotification(
    'textDocument/publishDiagnostics',
    ({ uri, diagnostics }) => void problems.set(uri, diagnostics.length),
  )
  editor.listen()
  await editor.sendRequest('initialize', { processId: null, rootUri: null, capabilities: {} })
  const open = (uri: string, text: string) =>
    editor.sendNotification('textDocument/didOpen', { textDocument: { uri, text, languageId: 'decree', version: 1 } })
  const close = (uri: string) => editor.sendNotification('textDocument/didClose', { textDocument: { uri } })
  const ask = (method: string, character: number, more = {}) =>
    editor.sendRequest(`textDocument/${method}`, {
      textDocument: { uri: orders },
      position: { line: 2, character },
      ...more,
    })
  const at = (line: number, character: number) => ({ range: { start: { line, character } } })

  await open(orders, 'module shop;\nexport program order(): int {\n  return take().left;\n}')
  await waitFor('the error in the closed file', () => problems.get(stock) === 1)
  await open(fees, 'module shop; program fee(): int { return 1; }')
  await waitFor('the unsaved file to correct it', () => problems.get(stock) === 0)
  expect(await ask('definition', 10)).toMatchObject({ uri: stock, ...at(2, 8) })
  expect(await ask('completion', 16)).toMatchObject({ items: [{ label: 'left', textEdit: at(2, 16) }] })
  expect(await ask('references', 10, { context: { includeDeclaration: true } })).toMatchObject([
    { uri: orders },
    { uri: stock },
  ])
  expect(await ask('rename', 10, { newName: 'pick' })).toMatchObject({
    changes: { [orders]: [at(2, 9)], [stock]: [at(2, 8)] },
  })
  await close(fees)
  await waitFor('the error to return', () => problems.get(stock) === 1)
  await close(orders)
  await waitFor('the error to be cleared', () => problems.get(stock) === 0)
})
