import { Value as ValueTree } from '../../proto/gen/decree/v1/value.ts'
import type { WireValue } from '../../proto/wire-value.ts'

/** Decodes a value with the generated codec, which is the reference for the hand-written ones. */
export function kindOf(wire: WireValue | undefined): ValueTree['kind'] {
  return wire && ValueTree.decode(wire).kind
}

/** Encodes a value with the generated codec. */
export function wireOf(kind: ValueTree['kind']): WireValue {
  return Buffer.from(ValueTree.encode({ kind }).finish())
}
