import type { FastifyRequest } from 'fastify'

const GZIP_MAGIC = 0x1f8b

/**
 * Turns compression off for a response whose body begins like gzip or zlib data (RFC 1952, RFC 1950). `@fastify/compress` would
 * send such a body unchanged but still set `Content-Encoding`, so the client would decompress a stored value, or fail to.
 */
export function exemptIfAmbiguous(request: FastifyRequest, body: Buffer): void {
  if (body.length < 2) return
  const header = body.readUInt16BE()
  const isZlib = (header & 0x8f00) === 0x0800 && header % 31 === 0
  // This request header is the plugin's only switch for a single response.
  if (isZlib || header === GZIP_MAGIC) request.headers['x-no-compression'] = 'true'
}
