import type { DeclaredIndex } from '../../../lang/ast.ts'
import { definitionOf } from '../../../lang/indexes/definition.ts'
import { hashDefinition } from '../../../lang/indexes/hash.ts'

// The fixed code in a generated file. It is copied instead of imported, so that the file works with every version of the
// library. It reaches globals through `globalThis`, because a module can have a name such as `Error`.

/** The equivalent of proto/util/brand.ts. */
const BRAND_CODE = `/** Makes \`instanceof\` also accept errors from other copies of this file, which frameworks load. */
function $brand(type: { readonly prototype: object }, name: string): void {
  const mark = globalThis.Symbol.for(name)
  Object.defineProperty(type.prototype, mark, { value: true })
  Object.defineProperty(type, globalThis.Symbol.hasInstance, {
    value(this: typeof type, value: object): boolean {
      return this === type ? mark in Object(value) : Object.prototype.isPrototypeOf.call(this.prototype, value)
    },
  })
}`

/** The error classes, and the function that unwraps a result. `prefix` is the module's name, capitalized. */
export function errorsCode(module: string, prefix: string): string {
  return `/** The program aborted, and wrote nothing. */
export class ${prefix}Abort extends globalThis.Error {
  override readonly name = '${prefix}Abort'
  readonly program: string
  /** The string in \`abort "…"\` or \`abort {code: "…"}\`. */
  readonly code: ${prefix}AbortCode | undefined
  /** The whole value of \`abort\`. */
  readonly value: decree.Value

  constructor(program: string, value: decree.Value) {
    const code = (value as { readonly code?: unknown } | null)?.code ?? value
    super(typeof code === 'string' ? \`\${program} aborted: \${code}\` : \`\${program} aborted\`)
    this.program = program
    this.code = typeof code === 'string' ? (code as ${prefix}AbortCode) : undefined
    this.value = value
  }
}
$brand(${prefix}Abort, 'decree.${module}.Abort')

/** The transaction committed, but its result cannot be returned. Calling again would run the program again. */
export class ${prefix}ResultError extends globalThis.Error {
  override readonly name = '${prefix}ResultError'
}
$brand(${prefix}ResultError, 'decree.${module}.ResultError')

${BRAND_CODE}

function $value<T>(program: string, result: decree.CallResult<T>, hasValue = true): T {
  if (result.status === 'aborted') throw new ${prefix}Abort(program, result.value)
  if (result.complete || !hasValue) return result.value as T
  throw new ${prefix}ResultError(\`\${program} committed, but its result was too large to be kept for a retry\`)
}`
}

/** Identifies a `duplicate` error. The error stays a `DecreeError`, because any write can cause it, not only a call. */
export function duplicateCode(module: string, prefix: string, uniqueIndexes: readonly DeclaredIndex[]): string {
  const lineOf = (index: DeclaredIndex) =>
    `  // index ${index.name}\n  { name: '${index.name}', key: '${index.key.name}', hash: '${hashDefinition(definitionOf(index))}' },`
  return `const $uniqueIndexes = [
${uniqueIndexes.map(lineOf).join('\n')}
] as const

export type ${prefix}UniqueIndex = (typeof $uniqueIndexes)[number]['name']

/** If a write failed with the code \`duplicate\` because of one of this module's unique indexes, returns that index. */
export function ${module}Duplicate(error: unknown): ${prefix}UniqueIndex | undefined {
  const { code, subject, indexHash } = (error ?? {}) as { readonly [field: string]: unknown }
  if (code !== 'duplicate') return undefined
  const named = $uniqueIndexes.find(({ name }) => subject === \`${module}.\${name}\`)
  return ($uniqueIndexes.find(({ hash }) => hash === indexHash) ?? named)?.name
}`
}

/** Rejects unknown options of a module's client. With `dryRun` ignored, its calls would commit. */
export const OPTIONS_CHECK = `  for (const [name, value] of globalThis.Object.entries($other)) {
    if (value !== undefined) throw new globalThis.TypeError(\`a generated client has no option \${name}\`)
  }`

/** The check for `--int number`. The library returns a bigint only for an int outside the safe range. */
export function safeIntsCode(prefix: string): string {
  return `function $safe<T>(program: string, call: Promise<decree.CallResult<T>>): Promise<decree.CallResult<T>> {
  const check = (value: unknown): void => {
    if (typeof value === 'bigint') {
      throw new ${prefix}ResultError(\`\${program} committed, but returned \${value}, which is not a safe integer\`)
    }
    if (typeof value === 'object' && value !== null && !globalThis.ArrayBuffer.isView(value)) {
      Object.values(value).forEach(check)
    }
  }
  return call.then((result) => {
    if (result.complete) check(result.value)
    return result
  })
}`
}

/** Supports the functions for declared keys. `$Key` is the library's `GeneratedKey` and `TypedPrefix`. */
export const KEYS_CODE = `import { key as $key, keyPrefix as $keyPrefix } from 'decree'

type $Key<T, Prefixed = T> = string & { readonly '~value': T; readonly '~prefixed': Prefixed }

const $keys = { key: $key, prefix: $keyPrefix }`

const ADD_UNIQUE_INDEXES = `
  for (const { name, key } of $uniqueIndexes) if (needed.has('key ' + key)) needed.add('index ' + name)`

/** Rebuilds `ExportedProgram.text` from the module's parts, on a program's first call. */
export const programCode = (
  carriesUniqueIndexes: boolean,
) => String.raw`const $programs: { [id: string]: decree.ModuleProgram } = {}

/** Joins the parts that a program needs. They keep their lines and columns, so that errors point into the source. */
function $program(entry: string): decree.ModuleProgram {
  const known = $programs[entry]
  if (known !== undefined) return known
  const needed = new globalThis.Set(['module', entry])
  needed.forEach((id) => $parts[id]?.uses.forEach((used) => needed.add(used)))${carriesUniqueIndexes ? ADD_UNIQUE_INDEXES : ''}
  let text = ''
  let gap = ''
  let file = ''
  for (const [id, part] of Object.entries($parts)) {
    if (part.file !== undefined) [file, gap] = [part.file, '']
    const kept = needed.has(id) ? part.text.replace(id === entry ? /^\s*/ : /^\s*(export\s+)?/, '') : ''
    gap += part.text.slice(0, part.text.length - kept.length)
    if (kept === '') continue
    const lines = gap.split(/\r\n|\r|\n/)
    text += file + '\n'.repeat(lines.length - 1) + ' '.repeat(globalThis.Array.from(lines.pop() ?? '').length) + kept
    gap = ''
    file = ''
  }
  $programs[entry] = { text }
  return { text }
}`
