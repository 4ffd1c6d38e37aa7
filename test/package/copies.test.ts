import { mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { createRequire } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { transformSync } from 'esbuild'
import { expect, onTestFinished, test } from 'vitest'
import { typeScriptOf } from '../../client/cli/modules/typescript.ts'
import { compileModule } from '../../lang/index.ts'
import { ROOT } from './project.ts'

// The ES module build and the CommonJS build serve as the two copies of the library.
const PACKAGE = join(ROOT, 'dist/package')
const require = createRequire(import.meta.url)
const first = (name: string) => require(join(PACKAGE, `${name}.js`))
const second = (name: string) => require(join(PACKAGE, `${name}.cjs`))

type Class = new () => object

/** Checks every class that two copies of a module export, and returns the classes' names. */
function checkClasses(ours: Record<string, Class>, theirs: Record<string, Class>): readonly string[] {
  const names = Object.keys(ours).filter((name) => /^class\b/.test(String(ours[name])))
  const instanceOf = (type: Class): object => Object.create(type.prototype)
  for (const name of names) {
    const own = ours[name]!
    const other = theirs[name]!
    class Subclass extends own {}
    expect(own).not.toBe(other)
    expect(names.filter((each) => instanceOf(other) instanceof ours[each]!)).toEqual([name])
    expect([own, other, Subclass].map((type) => instanceOf(Subclass) instanceof type)).toEqual([true, true, true])
    expect([own, other].map((type) => instanceOf(type) instanceof Subclass)).toEqual([false, false])
    const strangers: unknown[] = [null, undefined, 4, name, { name }, new Error(name), { ...instanceOf(other) }]
    expect(strangers.filter((value) => value instanceof own)).toEqual([])
  }
  return names
}

test('instanceof works across copies for every exported class', () => {
  const modules = readdirSync(PACKAGE).flatMap((file) => /^(.*)\.cjs$/.exec(file)?.[1] ?? [])
  const checked = modules.flatMap((name) => checkClasses(first(name), second(name)))
  expect(checked).toEqual(expect.arrayContaining(['DecreeError', 'StoreError', 'ClusterNode', 'KeyvDecree']))
})

test('instanceof works across minified copies for every generated class, but not across modules', () => {
  const generate = (name: string): Record<string, Class> => {
    const text = typeScriptOf(compileModule(`module ${name}; export program f() { abort "no"; }`), { int: 'number' })
    const module = { exports: {} }
    new Function('module', transformSync(text, { loader: 'ts', format: 'cjs', minify: true }).code)(module)
    return module.exports
  }
  const bank = generate('bank')
  expect(checkClasses(bank, generate('bank'))).toEqual(expect.arrayContaining(['BankAbort', 'BankResultError']))
  expect(new bank.BankAbort!()).not.toBeInstanceOf(generate('Bank').BankAbort)
})

test("a cluster works with another copy's storage, network, floats and templates", async () => {
  const directory = mkdtempSync(join(tmpdir(), 'decree-copies-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  const { directoryStorage, createMemoryNetwork } = second('extend')
  const { DecreeError, float, program } = second('index')
  const storage = (address: string) => directoryStorage(join(directory, address))
  const cluster = await first('local').startCluster({ nodes: 2, storage, network: createMemoryNetwork() })
  onTestFinished(() => cluster.close())
  const db = await cluster.connect({ callTimeoutMs: 30_000 })
  await db.put('k', [float(4)])
  expect((await db.run(program`list = get ${'k'}; return type(list[0]);`)).value).toBe('float')
  await expect(db.run('return 1 / $n;', { n: 0 })).rejects.toBeInstanceOf(DecreeError)
  const inUse = first('local').openLocal({ storage: storage(cluster.nodes[0].address) })
  await expect(inUse).rejects.toMatchObject({ code: 'invalid_argument' })
})

test("another copy's template cannot be nested", () => {
  expect(() => first('index').program`return ${second('index').program`1`};`).toThrow('cannot be nested')
})
