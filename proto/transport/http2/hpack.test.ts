import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { COMPRESSION_ERROR, Violation } from './frames.ts'
import { HeaderTable } from './header-table.ts'
import { decodeHeaders, encodeHeaders } from './hpack.ts'

const decode = (hex: string, table?: HeaderTable) =>
  Object.fromEntries(decodeHeaders(Buffer.from(hex.replaceAll(' ', ''), 'hex'), table)!)

describe('HPACK', () => {
  it('round-trips headers of any length', () => {
    const lengths = [0, 1, 126, 127, 128, 254, 255, 16_510, 16_511, 60_000]
    const headers = Object.fromEntries(lengths.map((length) => [`h${length}`, 'ä'.repeat(length)]))
    expect(decodeHeaders(encodeHeaders(headers))).toEqual(Object.entries(headers))
  })

  it('decodes the examples from RFC 7541', () => {
    expect(decode('40 88 25a849e95ba97d7f 89 25a849e95bb8e8b4bf')).toEqual({ 'custom-key': 'custom-value' })
    expect(decode('10 08 70617373776f7264 06 736563726574')).toEqual({ password: 'secret' })
    // This block contains a table size update, an indexed `:status` header, and a `cache-control` header.
    expect(decode('20 88 58 85 aec3771a4b')).toEqual({ ':status': '200', 'cache-control': 'private' })
    expect(decode('48 82 6402')).toEqual({ ':status': '302' })
  })

  it('resolves references to earlier headers until the table evicts them', () => {
    // Each entry takes 34 bytes, so the table has room for two.
    const table = new HeaderTable(70)
    expect(decode('40 0161 0131 40 0162 0132', table)).toEqual({ a: '1', b: '2' })
    expect(decode('bf 7e 0133', table)).toEqual({ a: '1', b: '3' })
    expect(decode('bf bd', table)).toEqual({ b: '2', 'www-authenticate': '' })
    expect(() => decode('c0', table)).toThrow(Violation)
    expect(() => decode('20 be', table)).toThrow(Violation)
  })

  it.each([
    ['an invalid header table index', 'be'],
    ['wrong padding', '00 81 18 00'],
    ['wrong padding', '00 82 1fff 00'],
    ['a table size update after a header', '88 20'],
    ['a header table that is too large', '3f e21f'],
    ['truncated', '00 05 6162'],
    ['too large', '00 7f ffffffffff 01'],
    ['wrong Huffman code', '00 84 ffffffff 00'],
  ])('rejects malformed headers: %s', (why, hex) => {
    expect(() => decode(hex)).toThrow(why)
  })

  it('keeps the table up to date while it skips an oversized list', () => {
    const table = new HeaderTable(70)
    expect(decodeHeaders(Buffer.from(`${'88'.repeat(10_000)}4001610131`, 'hex'), table)).toBeNull()
    expect(decode('be', table)).toEqual({ a: '1' })
  })

  it('decodes or rejects a series of corrupted blocks that share a table', () => {
    const valid = Buffer.from('3f45408825a849e95ba97d7f8925a849e95bb8e8b4bfbe885885aec3771a4bbe', 'hex')
    const edits = fc.array(fc.tuple(fc.nat(valid.length - 1), fc.nat(255)), { maxLength: 2 })
    const check = (blocks: [number, number][][]) => {
      const table = new HeaderTable(4_096)
      for (const changes of blocks) {
        const block = Buffer.from(valid)
        for (const [at, byte] of changes) block[at] = byte
        try {
          decodeHeaders(block, table)
        } catch (error) {
          return changes.length > 0 && error instanceof Violation && error.code === COMPRESSION_ERROR
        }
      }
      return true
    }
    fc.assert(fc.property(fc.array(edits), check), { numRuns: 2_000 })
  })

  it('decodes or rejects arbitrary bytes without throwing any other error', () => {
    const isHandled = (bytes: Uint8Array): boolean => {
      try {
        return typeof decodeHeaders(Buffer.from(bytes)) === 'object'
      } catch (error) {
        return error instanceof Violation
      }
    }
    fc.assert(fc.property(fc.uint8Array({ maxLength: 40 }), isHandled), { numRuns: 2_000 })
  })
})
