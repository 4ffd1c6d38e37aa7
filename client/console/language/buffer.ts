/** A substitute for Node's `Buffer` and `node:buffer`. It is sufficient to compile programs, but not to run them. */
export const Buffer = {
  byteLength(text: string): number {
    let bytes = text.length
    for (let at = 0; at < text.length; at++) {
      const unit = text.charCodeAt(at)
      if (unit >= 0x80) bytes += 1
      // Each half of a surrogate pair counts as two bytes.
      if (unit >= 0x800 && (unit < 0xd800 || unit > 0xdfff)) bytes += 1
    }
    return bytes
  },

  /** Encodes a string as UTF-16, or decodes Base64. */
  from(text: string, encoding: 'utf16le' | 'base64'): Latin1 {
    if (encoding === 'utf16le') {
      const units = new Uint16Array(text.length)
      for (let at = 0; at < text.length; at++) units[at] = text.charCodeAt(at)
      return new Latin1(units.buffer)
    }
    try {
      return Latin1.from(atob(text), (character) => character.charCodeAt(0)) as Latin1
    } catch (error) {
      // Node's `Buffer.from` does not throw on invalid Base64, so neither do we. The caller detects bad input by
      // re-encoding the result.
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
