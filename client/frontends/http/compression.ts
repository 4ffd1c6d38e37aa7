import type { FastifyRequest } from 'fastify'

const GZIP_MAGIC = 0x1f8b

/**
 * Disables compression for a body that starts with a gzip or zlib header (RFC 1952, RFC 1950).
 *
 * Suppose that a stored value is a gzip file. `@fastify/compress` would send it unchanged, but still set
 * `Content-Encoding`. The client would then unzip it and get different bytes from those that were stored.
 */
export function exemptIfAmbiguous(request: FastifyRequest, body: Buffer): void {
  if (body.length < 2) return
  const header = body.readUInt16BE()
  const isZlib = (header & 0x8f00) === 0x0800 && header % 31 === 0
  // Setting this request header is the only way to disable the compression plugin for a single response.
  if (isZlib || header === GZIP_MAGIC) request.headers['x-no-compression'] = 'true'
}
