import type { WireValue } from '../../proto/wire/wire-value.ts'

/** A value that is already encoded. `encodeValue` accepts it only at the top level, not inside a list or map. */
export class EncodedValue {
  readonly wire: WireValue

  constructor(wire: WireValue) {
    this.wire = wire
  }
}
