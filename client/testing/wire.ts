import type { Value } from '../../lang/index.ts'
import { Value as ValueTree } from '../../proto/gen/decree/v1/value.ts'
import type { WireValue } from '../../proto/wire/wire-value.ts'

/** Decodes a value with the generated protobuf codec. Tests compare the hand-written codecs against this one. */
export function kindOf(wire: WireValue | undefined): ValueTree['kind'] {
  return wire && ValueTree.decode(wire).kind
}

/** Encodes a value with the generated codec. */
export function wireOf(kind: ValueTree['kind']): WireValue {
  return Buffer.from(ValueTree.encode({ kind }).finish())
}

/** Decodes a wire value to the interpreter's representation, using the generated codec. */
export function fromWire(wire: WireValue | undefined): Value {
  return fromTree({ kind: kindOf(wire) })
}

/** Encodes an interpreter value for the wire, using the generated codec. */
export function toWire(value: Value): WireValue {
  return wireOf(toTree(value).kind)
}

function fromTree(tree: ValueTree | undefined): Value {
  const kind = tree?.kind
  if (kind === undefined) throw new Error('a value without a kind')
  if (kind.$case === 'null') return null
  if (kind.$case === 'list') return kind.value.items.map(fromTree)
  if (kind.$case === 'map') return new Map(kind.value.pairs.map(({ key, value }) => [key, fromTree(value)]))
  return kind.value
}

function toTree(value: Value): ValueTree {
  if (value === null) return { kind: { $case: 'null', value: true } }
  switch (typeof value) {
    case 'boolean':
      return { kind: { $case: 'bool', value } }
    case 'bigint':
      return { kind: { $case: 'int', value } }
    case 'number':
      return { kind: { $case: 'float', value } }
    case 'string':
      return { kind: { $case: 'string', value } }
    default:
  }
  if (value instanceof Uint8Array) return { kind: { $case: 'bytes', value: Buffer.from(value) } }
  if (value instanceof Map) {
    const pairs = Array.from(value as ReadonlyMap<string, Value>, ([key, item]) => ({ key, value: toTree(item) }))
    return { kind: { $case: 'map', value: { pairs } } }
  }
  return { kind: { $case: 'list', value: { items: (value as readonly Value[]).map(toTree) } } }
}
