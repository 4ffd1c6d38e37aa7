import type { Random } from '../support/random.ts'

export const DECLARATIONS = `module undo;
type Row = {mail: string, tags: [string], points: int};
key row("row", id: int): Row;
key holder("holder", id: int): int;
unique index byMail of row(mail);
index byPoints of row(points);
index byTag of row(tags) count(tags) sum(points);`

const HELPERS = `
program save(id: int, given: Row) { if !exists byMail(given.mail) { put row(id) given; } }
program fail(id: int, code: string) { kept = [id]; delete row(kept[0]); abort code; }
program describe() {
  rows = [[k, r, version k, expires k != null, entry(k)?.owner] for k, r in scan row()];
  totals = [[byTag(tag).count, byTag(tag).sum, [k for k, _ in scan byTag(tag)]] for tag in ["a", "b", "c"]];
  mails = [get byMail($"m{n}") for n in range(8)];
  return [rows, totals, mails, [k for k, _ in scan byPoints() reverse], scan holder()];
}`

const moduleOf = (body: string) => `${DECLARATIONS} ${HELPERS}
export program main() { out = []; seen = {}; reason = ""; ${body} return text([out, seen, reason]); }`

/** Returns the records, their metadata, and what the indexes contain. */
export const DESCRIBE = moduleOf('out = describe();')

/** The same code with `try`, and without the blocks that abort. */
type Pair = readonly [tried: string, plain: string]

/** Generates a program with `try`, and one that must have the same result and effect, because it omits the aborting blocks. */
export function randomCaughtAborts(random: Random, hasOwners: boolean): Pair {
  const id = () => random.below(6)
  const tag = () => random.pick(['"a"', '"b"', '"c"'])
  const holder = () => `holder(${random.below(2)})`
  const record = () => `{mail: "m${random.below(8)}", tags: [${tag()}, ${tag()}], points: ${random.below(7) - 2}}`
  const rewrite = (ttl: string) => `k = row(${id()}); if exists k { put k merge(get k, {points: ${id()}}) ${ttl}; }`
  const attach = (owner = holder()) => `put ${owner} 1; ${rewrite(hasOwners ? `ttl ${owner}` : '')}`
  const simple = () =>
    random.pick([
      () => `save(${id()}, ${record()});`,
      () => `save(${id()}, ${record()});`,
      () => rewrite(random.pick(['', 'ttl 1h', 'ttl keep'])),
      () => attach(),
      () => `delete ${random.pick([holder(), `row(${id()})`])};`,
      () => `delete scan byTag(${tag()}) limit 1;`,
      () => `seen[${tag()}] += 1;`,
      () => 'out += [describe()];',
    ])()
  const block = (depth: number): Pair => {
    const pairs = Array.from({ length: 1 + random.below(4) }, (): Pair => {
      if (depth < 2 && random.chance(0.4)) return attempt(depth + 1)
      const text = simple()
      return [text, text]
    })
    return [pairs.map(([tried]) => tried).join(' '), pairs.map(([, plain]) => plain).join(' ')]
  }
  const attempt = (depth: number): Pair => {
    const body = block(depth)
    const handler = block(depth + 1)
    const code = `"c${id()}"`
    const jump = random.pick(['', '', 'break;', 'continue;'])
    const loop = (text: string) => (jump === '' ? text : `for _ in [1, 2] { ${text} }`)
    if (random.chance(0.3))
      return [loop(`try { ${body[0]} ${jump} } catch reason { ${handler[0]} }`), loop(`${body[1]} ${jump}`)]
    const abort = random.pick([`abort ${code};`, `fail(${id()}, ${code});`, `out += [get "none" ?? abort ${code}];`])
    return [
      loop(`try { ${body[0]} ${abort} } catch reason { ${handler[0]} ${jump} }`),
      loop(`reason = ${code}; ${handler[1]} ${jump}`),
    ]
  }
  const before = simple()
  const tried = attempt(0)
  const after = simple()
  return [moduleOf(`${before} ${tried[0]} ${after}`), moduleOf(`${before} ${tried[1]} ${after}`)]
}
