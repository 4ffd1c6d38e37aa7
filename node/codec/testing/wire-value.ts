import type { Value } from '../../../lang/index.ts'
import { encodedBy } from '../../../proto/encode.ts'
import type { WireValue } from '../../../proto/wire-value.ts'
import { writeValue } from '../value-writer.ts'

/** The value as it is in a message that was decoded from a `Buffer`. */
export function encodeValue(value: Value): WireValue {
  return Buffer.from(encodedBy((writer) => writeValue(writer, value)))
}
