import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import ts from 'typescript'
import { type CommandResult, runCommand } from '../support/commands.ts'
import { type Block, type Page, ROOT } from './blocks.ts'
import type { Stage } from './stage.ts'

/**
 * A TypeScript code block that has been extracted to a file. A snippet can import `decree`, as well as any block on the
 * same page that is labelled with a file name.
 */
export interface Snippet {
  readonly block: Block
  readonly file: string
}

export function writeSnippet(page: Page, block: Block, stage: Stage): Snippet {
  const file = join(stage.folder(page), block.note === '' ? `snippet-${block.line}.ts` : block.note)
  // That page omits the extensions of imports, as bundlers expect.
  const text = page.path === 'docs/frameworks.md' ? block.text.replace(/(from '\.\/.*)'/g, "$1.js'") : block.text
  // Make each snippet a module, because two snippets on a page may declare the same names.
  writeFileSync(file, `${stage.localize(text)}\nexport {}\n`)
  return { block, file }
}

/** Type-checks the snippets and returns the error messages. */
export function typeErrors(snippets: readonly Snippet[]): readonly string[] {
  const program = ts.createProgram(
    snippets.map(({ file }) => file),
    compilerOptions({ noEmit: true, isolatedModules: false, noUnusedLocals: false, rootDir: undefined }),
  )
  return formatDiagnostics(ts.getPreEmitDiagnostics(program), snippets)
}

/**
 * Returns the project's compiler options, so that examples are checked as strictly as the source code. Options in
 * `overrides` take precedence.
 */
export function compilerOptions(overrides: object): ts.CompilerOptions {
  const { config } = ts.readConfigFile(join(ROOT, 'tsconfig.json'), ts.sys.readFile)
  const { compilerOptions: own } = config as { readonly compilerOptions: object }
  return ts.convertCompilerOptionsFromJson({ ...own, ...overrides }, ROOT).options
}

/** Formats diagnostics, mapping positions in snippets back to their pages. */
export function formatDiagnostics(
  diagnostics: readonly ts.Diagnostic[],
  snippets: readonly Snippet[] = [],
): readonly string[] {
  return diagnostics.map(({ file, start, messageText }) => {
    const snippet = snippets.find((each) => file !== undefined && basename(each.file) === basename(file.fileName))
    const line = file === undefined ? 0 : file.getLineAndCharacterOfPosition(start ?? 0).line + 1
    const where = snippet === undefined ? String(file?.fileName) : `${snippet.block.page}:${snippet.block.line + line}`
    return `${where}: ${ts.flattenDiagnosticMessageText(messageText, '\n')}`
  })
}

export function runSnippet({ file }: Snippet, page: Page, stage: Stage): Promise<CommandResult> {
  const cwd = stage.folder(page)
  // Transpile the generated clients and the example files, because the snippet may import them.
  for (const name of readdirSync(cwd))
    if (name.endsWith('.ts') && !name.startsWith('snippet-')) transpile(join(cwd, name))
  return runCommand([process.execPath, transpile(file)], { cwd })
}

/** Compiles a TypeScript file, and returns the path of the resulting JavaScript file. */
function transpile(file: string): string {
  const options = {
    target: ts.ScriptTarget.ES2022,
    module: ts.ModuleKind.ESNext,
    rewriteRelativeImportExtensions: true,
  }
  const compiled = file.replace(/\.ts$/, '.js')
  writeFileSync(compiled, ts.transpile(readFileSync(file, 'utf8'), options))
  return compiled
}
