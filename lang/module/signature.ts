import type { DeclaredIndex, DeclaredKey, Field, Type } from '../ast.ts'

/** A program's name, parameters and result type. */
export interface Signature {
  /** The program's name, without the module prefix. */
  readonly name: string
  readonly parameters: readonly Field[]
  /** The result type, or null if the program returns nothing. */
  readonly result: Type | null
}

/** Formats a signature as it is declared, such as `balance(name: string): int`. */
export function formatSignature({ name, parameters, result }: Signature): string {
  return `${name}(${formatFields(parameters)})${result === null ? '' : `: ${formatType(result)}`}`
}

/** Formats a key's name and parts, such as `account("account", name: string)`. */
export function formatKey({ name, parts }: DeclaredKey): string {
  return `${name}(${parts.map((part) => (typeof part === 'string' ? JSON.stringify(part) : formatFields([part]))).join(', ')})`
}

/** Formats an index's name and columns, such as `byStatus(org, status)`. */
export function formatIndex({ name, columns }: DeclaredIndex): string {
  return `${name}(${columns.map((column) => (isWord(column.name) ? column.name : JSON.stringify(column.name))).join(', ')})`
}

/** The parts that every prefix of a key must contain. A shorter prefix would also cover unrelated keys. */
export function shortestPrefix({ parts }: Pick<DeclaredKey, 'parts'>): { parts: number; parameters: number } {
  const leading = parts.slice(
    0,
    Math.max(
      0,
      parts.findLastIndex((part) => typeof part === 'string'),
    ) + 1,
  )
  return { parts: leading.length, parameters: leading.filter((part) => typeof part !== 'string').length }
}

/** Formats a type as it is written in a module. */
export function formatType(type: Type): string {
  return type.name ?? formatDefinition(type)
}

/** Like `formatType`, but spells out the outermost type even if it has a name. */
export function formatDefinition(type: Type): string {
  switch (type.kind) {
    case 'list':
      return `[${formatType(type.of)}]`
    case 'map':
      return `{[string]: ${formatType(type.of)}}`
    case 'optional':
      return `${formatType(type.of)}?`
    case 'record':
      return type.variants?.members.map(formatType).join(' | ') ?? `{${formatFields(type.fields)}}`
    case 'union':
      return type.values.map((value) => JSON.stringify(value)).join(' | ')
    default:
      return type.kind
  }
}

function formatFields(fields: readonly Field[]): string {
  const format = ({ name, type, defaultText }: Field) =>
    `${isWord(name) ? name : JSON.stringify(name)}: ${formatType(type)}${defaultText ? ` = ${defaultText}` : ''}`
  return fields.map(format).join(', ')
}

/** Whether a field's name can be written without quotes. */
export function isWord(name: string): boolean {
  return /^[A-Za-z_]\w*$/.test(name)
}
