import type { Type } from '../../../lang/ast.ts'
import { declaredPrefix, joinKey, type KeyPart, keyPartProblem } from '../../../lang/key-parts.ts'
import type { KeyLayout } from '../language/declared-keys.ts'
import type { Item } from './find.ts'

/** A key as a program would name it. The name may include its module. */
const CALL = /^\s*(?:get\s+)?((?:\w+\.)?([A-Za-z_]\w*))\((.*)\)[\s;]*$/
/** A string in double quotes, or text without quotes. */
const ARGUMENT = /\s*("(?:[^"\\\p{Cc}]|\\["\\/bfnrt]|\\u[\da-fA-F]{4})*"|[^\s,"'](?:[^,"']*[^\s,"'])?)\s*(?:,|$)/guy
const INT = /^-?\d+$/
const FLOAT = /^-?\d+(\.\d+)?(e[-+]?\d+)?$/i

/** The records and folders that a text names. If there are none, `note` explains the mistake. */
export interface Lookup {
  readonly items: readonly Item[]
  readonly note?: string
}

/**
 * Resolves a declared key such as `customer(42)`, or `key("customer", 42)`. Leading parts name a folder. Returns
 * undefined for a text that has neither form.
 */
export function lookUp(text: string, layouts: readonly KeyLayout[]): Lookup | undefined {
  const [, fullName, name, list = ''] = CALL.exec(text) ?? []
  if (name === undefined) return undefined
  if (list.replace(ARGUMENT, '').trim() !== '')
    return { items: [], note: 'Separate the parts with commas, and put strings in double quotes.' }
  const args = Array.from(list.matchAll(ARGUMENT), ([, written = '']) => written)
  const declared = layouts.filter((layout) => layout.name === fullName || layout.name.endsWith(`.${fullName}`))
  if (declared.length === 0) return guess(name, args)
  const items = new Map(declared.flatMap((layout) => itemOf(layout, args) ?? []).map((item) => [item.name, item]))
  if (items.size > 0) return { items: [...items.values()] }
  return { items: [], note: `The parts do not fit ${declared.map(({ signature }) => signature).join(' or ')}.` }
}

function itemOf({ parts }: KeyLayout, args: readonly string[]): Item | undefined {
  const parameters = parts.filter((part) => typeof part !== 'string')
  const values = parameters.slice(0, args.length).flatMap(({ type }, at) => partOf(args[at] ?? '', type) ?? [])
  if (values.length < args.length) return undefined
  return { type: args.length === parameters.length ? 'key' : 'folder', name: declaredPrefix(parts, values) }
}

/** Without a declaration, the parts could be a whole key or its beginning. */
function guess(name: string, args: readonly string[]): Lookup {
  const values = args.flatMap((written) => partOf(written) ?? [])
  if (values.length < args.length) return { items: [], note: 'A key can contain only valid text and 64-bit numbers.' }
  const parts = name === 'key' ? values : [name, ...values]
  const folder: Item = { type: 'folder', name: joinKey([...parts, '']) }
  const items: readonly Item[] = args.length === 0 ? [folder] : [{ type: 'key', name: joinKey(parts) }, folder]
  if (name === 'key') return { items }
  return {
    items,
    note: `No declaration of ${name} is available. If its keys begin differently, enter all parts: key("…", …).`,
  }
}

/** Returns undefined if the text does not fit the type. Without a type, anything but a number is a string. */
function partOf(written: string, type?: Type): KeyPart | undefined {
  const kind = type?.kind ?? (FLOAT.test(written) ? 'float' : 'string')
  let part: KeyPart | undefined
  if (kind !== 'int' && kind !== 'float') part = written.startsWith('"') ? JSON.parse(written) : written
  else if (INT.test(written)) part = BigInt(written)
  else if (kind === 'float' && FLOAT.test(written)) part = Number(written)
  if (type?.kind === 'union' && !type.values.includes(String(part))) return undefined
  return keyPartProblem(part) === undefined ? part : undefined
}
