import type { Choices } from './choices.ts'

/** The texts include prefixes of each other, separators and code points that UTF-16 sorts differently. */
const TEXTS = ['"a"', '"a b"', '"b"', '"a/"', '""', '"\\u0000"', '"\\u0001"', '"\\uffff"', '"😀"']
const VALUES: Readonly<Record<string, readonly string[]>> = {
  org: ['"x"', '"x y"'],
  id: ['1', '2', '3', '10', '(-1)', '9007199254740993', '9007199254740992'],
  name: TEXTS,
  '"e-mail"': TEXTS,
  score: ['0', '1', '1.0', '(-2.5)', '0.5', '1e300'],
  points: ['0', '1', '7', '(-7)', '9007199254740993'],
  done: ['true', 'false'],
  tags: ['"a"', '"a b"', '"b"', '"c"'],
}
/** These texts are too long for an entry, so programs only search for them. */
const LONG_TEXTS = ['a', '😀'].map((text) => `"${text.repeat(800)}"`)
const COLUMNS = Object.keys(VALUES)
const DECLARATIONS = `module m;
type Row = {name: string, "e-mail": string?, score: float, points: int?, done: bool, tags: [string?]};
key row("row", org: string, id: int): Row;`

/** The number of branches in `main`, which its parameter `step` selects. */
export const STEPS = 4

interface Index {
  readonly name: string
  readonly isUnique: boolean
  readonly columns: readonly string[]
  readonly group?: readonly string[]
  readonly hasSum?: boolean
}

/** Generates a module whose program writes records and then reads them through indexes. It never returns a cursor. */
export function randomIndexedModule(choices: Choices): string {
  const valueFor = (column: string) => choices.pick(VALUES[column] as readonly string[])
  const sought = (column: string) =>
    VALUES[column] === TEXTS && choices.chance(20) ? choices.pick(LONG_TEXTS) : valueFor(column)
  const indexes = ['index', 'of', 'page'].map((name, position): Index => {
    const isUnique = position === 0
    const first = isUnique ? choices.pick(['"e-mail"', '"e-mail"', 'name', 'tags', 'id']) : choices.pick(COLUMNS)
    // Different lengths keep the definitions distinct.
    const columns = new Set([first])
    for (const length = position + 1 + Number(isUnique && choices.chance(50)); columns.size < length; )
      columns.add(choices.pick(COLUMNS.filter((column) => !columns.has(column))))
    const index = { name, isUnique, columns: [...columns] }
    if (isUnique || (position === 2 && choices.chance(50))) return index
    const group = index.columns.slice(0, Math.max(choices.below(columns.size + 1), index.columns.indexOf('tags') + 1))
    return { ...index, group, hasSum: choices.chance(70) }
  })
  const key = () => `${choices.chance(20) ? 'key("row", ' : 'row('}${valueFor('org')}, ${valueFor('id')})`
  const record = () => {
    const tags = choices.list(4, () => (choices.chance(10) ? 'null' : valueFor('tags')))
    const fields = ['name', 'score', 'done', ...['"e-mail"', 'points'].filter(() => choices.chance(60))]
    return `{${fields.map((field) => `${field}: ${valueFor(field)}`).join(', ')}, tags: [${tags.join(', ')}]}`
  }
  const range = ({ name, columns }: Index, mayBeNull = true, yields = '') => {
    const fixed = Math.min(choices.below(columns.length + 1), choices.below(columns.length || 1))
    const bound = (word: string) => {
      const [next, second] = columns.slice(fixed)
      if (next === undefined || !choices.chance(30)) return ''
      if (name === 'row' || (second && choices.chance(40)))
        return ` ${word} key(${[next, ...(name === 'row' ? [] : [second as string])].map(sought).join(', ')})`
      return ` ${word} ${choices.chance(mayBeNull ? 15 : 3) ? 'null' : sought(next)}`
    }
    return `${name}(${columns.slice(0, fixed).map(sought).join(', ')})${yields}${bound('from')}${bound('to')}`
  }
  const direction = () => (choices.chance(40) ? ' reverse' : '')
  const limit = () => (choices.chance(30) ? ` limit ${choices.below(4)}` : '')
  const any = () => choices.pick(indexes)
  const paged = (): Index => (choices.chance(25) ? { name: 'row', isUnique: false, columns: ['org', 'id'] } : any())
  const put = () => `put ${key()} ${record()};`
  const write = () =>
    choices.pick([
      put,
      () => `delete ${key()};`,
      () => `delete scan ${range(any(), false)}${direction()} limit 2;`,
      () =>
        `for k, v in scan ${range(any())}${limit()} { put k merge(v, {score: ${valueFor('score')}, points: ${valueFor('points')}}); }`,
    ])()
  const lookUp = ({ name, columns }: Index) => `${name}(${columns.map(sought).join(', ')})`
  const selection = (index: Index) =>
    index.group && choices.chance(40)
      ? range({ ...index, columns: index.group }, true, ' groups')
      : range(index, true, choices.chance(50) ? ' columns' : '')
  const offset = ({ name }: Index) =>
    name !== 'row' && choices.chance(40) ? ` offset (${choices.chance(3) ? -1 : choices.below(3)})` : ''
  const totals = ({ group, ...index }: Index) =>
    group
      ? ['count', ...(index.hasSum ? ['sum'] : [])].map((name) => `${lookUp({ ...index, columns: group })}.${name}`)
      : []
  const read = (source = paged()) =>
    choices.pick([
      () => `out += [${indexes.flatMap(totals)}];`,
      () => `out += [scan ${selection(source)}${direction()}${offset(source)} limit ${choices.below(9)}];`,
      () => `out += [scan ${range(any())}${direction()}${limit()}];`,
      () => `out += [get ${lookUp(indexes[0] as Index)}, exists ${lookUp(indexes[0] as Index)}];`,
      () => `cursor = ${choices.pick(['null', '""'])};
        for _ in range(40) {
          p = page ${selection(source)} after cursor${direction()}${offset(source)} limit ${choices.chance(2) ? 0 : 1 + choices.below(3)};
          out += [p.items, p.next == null]; cursor = p.next;
          if cursor == null { break; } ${choices.chance(30) ? write() : ''}
        }`,
    ])()
  const steps = Array.from({ length: STEPS }, (_, step) => {
    const body = [put(), put(), ...choices.list(2, write), read(), ...choices.list(1, write), read(), read()]
    return `if step == ${step} { ${body.join(' ')} }`
  })
  const declared = indexes.map(
    ({ name, isUnique, columns, group, hasSum }) =>
      `${isUnique ? 'unique ' : ''}index ${name} of row(${columns.join(', ')})${group ? ` count(${group})` : ''}${hasSum ? ' sum(points)' : ''};`,
  )
  return `${DECLARATIONS} ${declared.join(' ')} export program main(step: int) { out = []; ${steps.join(' ')} return out; }`
}
