import { countLines } from '../../../lang/text.ts'
import { decodePart, detectEncoding } from '../../../proto/util/decode-text.ts'
import { withDecodeErrors } from '../text-input.ts'

/** The number of leading bytes needed to detect a file's encoding. */
const MARK_BYTES = 4
const LINE_FEED = 10
/**
 * In every supported encoding, a code unit below this value is a complete character, such as a space or a comma. The
 * input can safely be split after such a character.
 */
const DIGIT_ZERO = 0x30

/**
 * Decodes a file that arrives in chunks, normalizing line endings to line feeds. `name` identifies the file in error
 * messages. `encoding` (default UTF-8) applies if the file has no byte-order mark. Throws `UsageError` if the file
 * cannot be decoded.
 *
 * @param returns `keep` leaves the line endings alone. A function receives each line that loses a carriage return.
 */
export async function* decodeStream(
  chunks: AsyncIterable<Uint8Array>,
  name: string,
  encoding?: string,
  returns?: 'keep' | ((line: number) => void),
): AsyncGenerator<string, void, undefined> {
  let rest: Uint8Array = new Uint8Array()
  let found: string | undefined
  let lines = 0
  let isAfterReturn = false
  const decode = (bytes: Uint8Array, known: string) => {
    const text = withDecodeErrors(name, () => decodePart(bytes, known, lines))
    const whole = isAfterReturn && text.startsWith('\n') ? text.slice(1) : text
    isAfterReturn = returns !== 'keep' && text.endsWith('\r')
    if (returns === 'keep' || !whole.includes('\r')) {
      lines += countLines(whole)
      return whole
    }
    return whole.replace(/\r\n?|\n/g, (ending) => {
      lines += 1
      if (ending !== '\n') returns?.(lines)
      return '\n'
    })
  }
  /** Decodes the buffered bytes. A chunk can end in mid-character, so the tail may be left for the next call. */
  const take = (isLast: boolean): string => {
    if (found === undefined) {
      if (rest.length < MARK_BYTES && !isLast) return ''
      const known = withDecodeErrors(name, () => detectEncoding(rest, encoding))
      found = known.name
      rest = rest.subarray(known.mark.length)
    }
    const bytes = isLast ? rest : rest.subarray(0, decodableBytes(rest, found))
    rest = rest.subarray(bytes.length)
    return bytes.length === 0 ? '' : decode(bytes, found)
  }
  for await (const chunk of chunks) {
    rest = rest.length === 0 ? chunk : Buffer.concat([rest, chunk])
    yield take(false)
  }
  yield take(true)
}

/**
 * Returns an offset at which `bytes` can be cut without splitting a character, or 0 if none is found. Prefers the end
 * of the last complete line. Otherwise cuts after a character such as a space or a comma (see `DIGIT_ZERO`).
 */
function decodableBytes(bytes: Uint8Array, encoding: string): number {
  const width = encoding.startsWith('utf-16') ? 2 : 1
  const low = encoding === 'utf-16be' ? 1 : 0
  let certain = 0
  for (let at = bytes.length - (bytes.length % width); at > 0; at -= width) {
    const unit = bytes[at - width + low] ?? 0
    if (width === 2 && bytes[at - width + 1 - low] !== 0) continue
    if (unit === LINE_FEED) return at
    if (certain === 0 && unit < DIGIT_ZERO) certain = at
  }
  return certain
}
