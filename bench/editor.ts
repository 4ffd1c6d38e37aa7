import { TextDocument } from 'vscode-languageserver-textdocument'
import { diagnose, diagnoseRange } from '../client/cli/lsp/diagnose.ts'
import { ModuleView } from '../client/cli/lsp/module-view.ts'
import { complete } from '../client/cli/lsp/symbols.ts'
import { machineLine } from '../test/harness/page.ts'
import { spreadOf } from '../test/harness/statistics.ts'
import { largeModule } from '../test/support/large-module.ts'

const EDITS = 9

/** Implements `npm run bench -- editor`, which measures the language server on a module with 500 exported programs. */
export function benchEditor(): string {
  const documentOf = (name: string, text: string) => TextDocument.create(`file:///large/${name}`, 'decree', 0, text)
  const [{ name, text } = { name: '', text: '' }, ...rest] = largeModule(50)
  const others = rest.map((file) => documentOf(file.name, file.text))
  const at = text.lastIndexOf('return')
  const edited = (statement: string) => {
    const document = documentOf(name, text.slice(0, at) + statement + text.slice(at))
    return new ModuleView(document, [document, ...others])
  }
  const inFile = ({ source, own }: ModuleView) => diagnoseRange(source, own)
  const { source, own } = edited('')
  const cursor = own.start + at + 'x0 = item.'.length
  return [
    machineLine(),
    `${source.text.split('\n').length} lines, ${source.tokens.length} tokens; median (max)`,
    measure('open a file', 1, 0, () => inFile(edited(''))),
    measure('first check of all files', 1, 0, () => diagnose(source)),
    measure('type error', EDITS, 1, (n) => inFile(edited(`log(item.x${n});`))),
    measure('syntax error', EDITS, 1, (n) => inFile(edited(`x${n} = ;`))),
    measure('check all files', EDITS, 1, (n) => diagnose(edited(`log(item.y${n});`).source)),
    measure('complete a field', EDITS, 5, (n) => complete(edited(`x${n} = item.\n`).source, cursor).suggestions),
  ].join('\n')
}

function measure(name: string, runs: number, expected: number, act: (n: number) => readonly unknown[]): string {
  const times = Array.from({ length: runs }, (_, n) => {
    const beganMs = performance.now()
    const found = act(n)
    if (found.length !== expected) throw new Error(`${name} found ${JSON.stringify(found.slice(0, 3))}`)
    return Math.round(performance.now() - beganMs)
  })
  return `  ${name.padEnd(26)}${spreadOf(times)?.median} ms (${Math.max(...times)})`
}
