import { isUtf8 } from 'node:buffer'
import { sizeText } from '../../../proto/util/size.ts'
import type { WireValue } from '../../../proto/wire/wire-value.ts'
import { DecreeError } from '../../errors.ts'
import { parseValue } from '../../json/value.ts'
import { encodeValue, type Input } from '../../value.ts'
import type { InputStream } from '../shared-options.ts'
import { checkArgument } from '../text-input.ts'
import { UsageError } from '../usage.ts'

/** The types that `put --type` accepts. Without `--type`, they are tried in this order. */
export const VALUE_TYPES = ['json', 'string', 'bytes'] as const
export type ValueType = (typeof VALUE_TYPES)[number]

/**
 * Maximum input size. It exceeds the value size limit, because indentation and escapes make JSON text larger than the
 * value that it encodes.
 */
const INPUT_BYTES_MAX = 16 * 1024 * 1024

/**
 * Reads the value for `put` from the argument, or from standard input if the argument is missing or `-`. Throws
 * `UsageError` if there is no valid value.
 */
export async function readPutValue(
  argument: string | undefined,
  type: ValueType | undefined,
  stdin: InputStream,
): Promise<WireValue> {
  const bytes = await readBytes(argument, stdin)
  try {
    const value = convert(bytes, type)
    if (value === null) throw new UsageError('null would delete the key; --type string stores it as text.')
    return encodeValue(value, 'the value')
  } catch (error) {
    throw error instanceof DecreeError ? new UsageError(`${error.message}.`) : error
  }
}

async function readBytes(argument: string | undefined, stdin: InputStream): Promise<Buffer> {
  if (argument === '-') return readAll(stdin)
  if (argument !== undefined) return Buffer.from(checkArgument(argument, 'the value'))
  const bytes = stdin.isTTY ? Buffer.alloc(0) : await readAll(stdin)
  // Empty input usually means that the previous command of the pipeline failed.
  if (bytes.length === 0) throw new UsageError('put needs a value, as an argument or on standard input.')
  return bytes
}

async function readAll(stdin: AsyncIterable<Buffer>): Promise<Buffer> {
  const chunks: Buffer[] = []
  let length = 0
  for await (const chunk of stdin) {
    length += chunk.length
    if (length > INPUT_BYTES_MAX) throw new UsageError(`standard input is larger than ${sizeText(INPUT_BYTES_MAX)}.`)
    chunks.push(chunk)
  }
  return Buffer.concat(chunks)
}

function convert(bytes: Buffer, type: ValueType | undefined): Input {
  if (type === 'bytes') return bytes
  if (!isUtf8(bytes)) {
    if (type === undefined) return bytes
    throw new UsageError('the value is not valid UTF-8; --type bytes stores it unchanged.')
  }
  if (type === 'string') return bytes.toString()
  try {
    // Use TextDecoder because it strips a leading byte-order mark.
    return parseValue(new TextDecoder().decode(bytes))
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error
    if (type === undefined) return bytes.toString()
    throw new UsageError(`the value is not valid JSON: ${error.message.replace(/\s+/g, ' ')}.`)
  }
}
