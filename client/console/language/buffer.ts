/** Stands in for Node's `Buffer` and `node:buffer`, with what the language needs to compile programs, not to run them. */
export const Buffer = {
  byteLength(text: string): number {
    let bytes = text.length
    for (let at = 0; at < text.length; at++) {
      const unit = text.charCodeAt(at)
      if (unit >= 0x80) bytes += 1
      // Both halves of a pair count two bytes.
      if (unit >= 0x800 && (unit < 0xd800 || unit > 0xdfff)) bytes += 1
    }
    return bytes
  },

  /** For the UTF-16 units of a text, or the bytes in one of Base64. */
  from(text: string, encoding: 'utf16le' | 'base64'): Latin1 {
    if (encoding === 'utf16le') {
      const units = new Uint16Array(text.length)
      for (let at = 0; at < text.length; at++) units[at] = text.charCodeAt(at)
      return new Latin1(units.buffer)
    }
    try {
      return Latin1.from(atob(text), (character) => character.charCodeAt(0)) as Latin1
    } catch (error) {
      // Node skips what is no Base64, and the language then finds fewer bytes than it should.
      if (error instanceof DOMException) return new Latin1(0)
      throw error
    }
  },

  allocUnsafeSlow(length: number): Latin1 {
    return new Latin1(length)
  },
}

class Latin1 extends Uint8Array {
  override toString(encoding?: 'latin1' | 'base64', start = 0, end = this.length): string {
    if (encoding === 'base64') return btoa(Array.from(this, (byte) => String.fromCharCode(byte)).join(''))
    return decoder.decode(this.subarray(start, end))
  }
}

const decoder = new TextDecoder('latin1')

export function isUtf8(): never {
  throw new Error('programs do not run in browsers')
}
