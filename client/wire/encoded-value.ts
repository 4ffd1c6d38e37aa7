import type { WireValue } from '../../proto/wire/wire-value.ts'

/** A value that is already encoded. `encodeValue` accepts it in place of a whole value, but not inside a list or map. */
export class EncodedValue {
  readonly wire: WireValue

  constructor(wire: WireValue) {
    this.wire = wire
  }
}
