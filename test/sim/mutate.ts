import { cpSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, relative } from 'node:path'
import { build, type PluginBuild } from 'esbuild'
import ts from 'typescript'
import type { Edit, Mutant } from './mutants.ts'

/** Replaces the characters from `start` up to `end`. */
interface Splice {
  readonly start: number
  readonly end: number
  readonly text: string
}

/**
 * Builds a simulator that contains all the mutants. The global `activeMutant` selects one by its index, and is initially
 * 0. One thread can thus test many mutants, without loading and optimizing the code again for each of them.
 *
 * The caller must call `remove` afterwards.
 */
export async function buildMutants(
  project: string,
  mutants: readonly Mutant[],
  simulator = 'test/sim',
  scripts = ['main.ts', 'worker.ts'],
): Promise<{ readonly directory: string; readonly remove: () => void }> {
  const directory = mkdtempSync(join(tmpdir(), 'decree-mutants-'))
  const remove = (): void => rmSync(directory, { recursive: true, force: true })
  const setup = (plugin: PluginBuild): void =>
    plugin.onLoad({ filter: /\.ts$/ }, ({ path }) => ({
      contents: withMutants(relative(project, path), readFileSync(path, 'utf8'), mutants),
      loader: 'ts',
    }))
  try {
    writeFileSync(join(directory, 'package.json'), '{ "type": "module" }')
    symlinkSync(join(project, 'node_modules'), join(directory, 'node_modules'))
    cpSync(join(project, 'lang/parse/grammar.ohm'), join(directory, simulator, 'grammar.ohm'))
    await build({
      absWorkingDir: project,
      entryPoints: scripts.map((script) => join(simulator, script)),
      outdir: join(directory, simulator),
      bundle: true,
      platform: 'node',
      format: 'esm',
      packages: 'external',
      external: ['./hunt.ts'],
      banner: { js: 'globalThis.activeMutant = 0;' },
      plugins: [{ name: 'mutants', setup }],
      logLevel: 'silent',
    })
    return { directory, remove }
  } catch (thrown) {
    remove()
    throw thrown
  }
}

/**
 * Gives each function that a mutant edits a second body, which runs while that mutant is active. Throws an Error unless
 * each edit of the file matches exactly once, and changes only the body of a function.
 */
export function withMutants(file: string, source: string, mutants: readonly Mutant[]): string {
  let tree: ts.SourceFile | undefined
  const switches = mutants.flatMap(({ name, changes }, index) => {
    const splices = changes.filter((edit) => edit.file === file).map((edit) => spliceOf(source, edit, name))
    const bodies = splices.map((splice) => {
      tree ??= ts.createSourceFile(file, source, ts.ScriptTarget.Latest, true)
      const body = innermostBody(tree, splice)
      if (body === undefined) throw new Error(`the mutant "${name}" must edit ${file} inside a function`)
      return body
    })
    return Array.from(new Set(bodies), (body): Splice => {
      const inside = splices.filter((splice) => contains(body, splice))
      const mutated = spliced(source.slice(0, body.end), inside).slice(body.getStart())
      const [start, text] = ts.isBlock(body)
        ? [body.getStart() + 1, `if (activeMutant === ${index}) { ${mutated} return }`]
        : [body.getStart(), `activeMutant === ${index} ? (${mutated}) : `]
      return { start, end: start, text }
    })
  })
  return spliced(source, switches)
}

/** Locates an edit. Leaves out the unchanged text at both ends, which may lie outside the function's body. */
function spliceOf(source: string, { file, from, to }: Edit, name: string): Splice {
  if (source.split(from).length !== 2) throw new Error(`the mutant "${name}" must match ${file} exactly once: ${from}`)
  const at = source.indexOf(from)
  const length = Math.min(from.length, to.length)
  let head = 0
  let tail = 0
  while (head < length && from[head] === to[head]) head += 1
  while (head + tail < length && from.at(-1 - tail) === to.at(-1 - tail)) tail += 1
  return { start: at + head, end: at + from.length - tail, text: to.slice(head, to.length - tail) }
}

function innermostBody(node: ts.Node, splice: Splice): ts.Node | undefined {
  if (!contains(node, splice)) return undefined
  const isBody = ts.isFunctionLike(node.parent) && 'body' in node.parent && node.parent.body === node
  return node.forEachChild((child) => innermostBody(child, splice)) ?? (isBody ? node : undefined)
}

function contains(node: ts.Node, { start, end }: Splice): boolean {
  return node.getStart() <= start && end <= node.end
}

function spliced(source: string, splices: readonly Splice[]): string {
  return splices
    .toSorted((a, b) => b.start - a.start)
    .reduce((result, { start, end, text }) => result.slice(0, start) + text + result.slice(end), source)
}
