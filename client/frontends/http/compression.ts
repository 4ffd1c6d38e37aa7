import type { FastifyRequest } from 'fastify'

const GZIP_MAGIC = 0x1f8b

/**
 * Disables compression if the response body already looks compressed, meaning that it starts with a gzip or zlib header
 * (RFC 1952, RFC 1950). `@fastify/compress` would send such a body unchanged but still set `Content-Encoding`. The
 * client would then try to decompress the body instead of using the bytes as they are.
 */
export function exemptIfAmbiguous(request: FastifyRequest, body: Buffer): void {
  if (body.length < 2) return
  const header = body.readUInt16BE()
  const isZlib = (header & 0x8f00) === 0x0800 && header % 31 === 0
  // Setting this request header is the only way to disable the compression plugin for a single response.
  if (isZlib || header === GZIP_MAGIC) request.headers['x-no-compression'] = 'true'
}
