/** A file's decoded text, and a function that converts text back to the file's encoding. */
export interface DecodedText {
  /** The decoded text, without the byte-order mark. */
  readonly text: string
  /** Encodes text in the file's encoding. Null if only decoding is supported. */
  readonly encode: ((text: string) => Uint8Array) | null
}

/**
 * Byte-order marks and their encodings. Longer marks come first, because the UTF-16LE mark is a prefix of the UTF-32LE
 * mark.
 */
const BYTE_ORDER_MARKS: readonly (readonly [mark: Uint8Array, encoding: string])[] = [
  [Uint8Array.of(0xff, 0xfe, 0, 0), 'utf-32'],
  [Uint8Array.of(0, 0, 0xfe, 0xff), 'utf-32'],
  [Uint8Array.of(0xef, 0xbb, 0xbf), 'utf-8'],
  [Uint8Array.of(0xff, 0xfe), 'utf-16le'],
  [Uint8Array.of(0xfe, 0xff), 'utf-16be'],
]
const NO_MARK = new Uint8Array()

/** The character encoding of a text file. */
export interface Encoding {
  /** An encoding name that `TextDecoder` accepts. */
  readonly name: string
  /** The byte-order mark, which is not part of the text. Empty if there is none. */
  readonly mark: Uint8Array
}

/**
 * Decodes text in the encoding that its byte-order mark indicates. If there is no mark, uses `encoding` (a
 * `TextDecoder` name). Throws an Error if the bytes cannot be decoded. The error message is a fragment such as "is
 * UTF-32", which the caller appends to the file name.
 */
export function decodeText(bytes: Uint8Array, encoding?: string): DecodedText {
  const { name, mark } = detectEncoding(bytes, encoding)
  return { text: decodePart(bytes.subarray(mark.length), name), encode: encoderOf(name, mark) }
}

/**
 * Detects the encoding from the first bytes of a text. Pass at least four bytes if available. If the encoding is
 * unsupported, throws the same kind of error as `decodeText`.
 */
export function detectEncoding(bytes: Uint8Array, encoding = 'utf-8'): Encoding {
  const [mark, marked] = BYTE_ORDER_MARKS.find(([each]) => each.every((byte, index) => byte === bytes[index])) ?? [
    NO_MARK,
  ]
  if (marked === 'utf-32') throw new Error('is UTF-32')
  const name = new TextDecoder(marked ?? encoding).encoding
  // Reject UTF-16 that has no byte-order mark. Such text is recognizable because UTF-16 pairs each ASCII byte with a
  // zero byte. Decoding it as UTF-8 would put NUL characters between the letters.
  const isHalfEmpty = bytes.length > 1 && (bytes[0] === 0) !== (bytes[1] === 0)
  if (isHalfEmpty && !name.startsWith('utf-16')) throw new Error('is UTF-16 without a byte-order mark')
  return { name, mark }
}

/**
 * Decodes a chunk of text that starts and ends on character boundaries. `linesBefore` is the number of preceding lines,
 * for error messages. If the bytes are invalid, throws the same kind of error as `decodeText`.
 */
export function decodePart(bytes: Uint8Array, encoding: string, linesBefore = 0): string {
  try {
    const text = new TextDecoder(encoding, { fatal: true, ignoreBOM: true }).decode(bytes)
    return encoding === 'windows-1252' ? text.replace(C1_CONTROLS, inWindows1252) : text
  } catch {
    throw new Error(`is not ${encoding.toUpperCase()} (${locateInvalidByte(bytes, encoding, linesBefore)})`)
  }
}

function encoderOf(encoding: string, mark: Uint8Array): DecodedText['encode'] {
  switch (encoding) {
    case 'utf-8':
      return (text) => Buffer.concat([mark, Buffer.from(text)])
    case 'utf-16le':
      return (text) => Buffer.concat([mark, Buffer.from(text, 'utf16le')])
    case 'utf-16be':
      return (text) => Buffer.concat([mark, Buffer.from(text, 'utf16le').swap16()])
    default:
      return null
  }
}

/** Describes the position of the first invalid byte. */
function locateInvalidByte(bytes: Uint8Array, encoding: string, linesBefore: number): string {
  const decoder = new TextDecoder(encoding, { fatal: true })
  let before = ''
  try {
    for (let at = 0; at < bytes.length; at += 1) before += decoder.decode(bytes.subarray(at, at + 1), { stream: true })
  } catch {
    const lines = before.split(/\r\n|\r|\n/)
    return `line ${linesBefore + lines.length}, column ${Array.from(lines.at(-1) ?? '').length + 1}`
  }
  return 'it ends in the middle of a character'
}

/**
 * Maps a C1 control character to its windows-1252 character. Some versions of Node decode windows-1252 as ISO 8859-1,
 * which has control characters at these positions.
 */
function inWindows1252(control: string): string {
  return WINDOWS_1252[control.charCodeAt(0) - 0x80] ?? control
}

const C1_CONTROLS = /[\x80-\x9f]/g
const WINDOWS_1252 = '€\x81‚ƒ„…†‡ˆ‰Š‹Œ\x8dŽ\x8f\x90‘’“”•–—˜™š›œ\x9džŸ'
