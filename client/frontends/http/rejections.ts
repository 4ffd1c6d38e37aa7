import type { Socket } from 'node:net'
import type { FastifySchemaValidationError } from 'fastify'
import { MiB } from '../../../proto/util/size.ts'
import { LIMITS } from './limits.ts'
import { HttpError, type Problem } from './problem.ts'

export const JSON_REQUIRED_MESSAGE = 'the body must be JSON, with the header Content-Type: application/json.'

/** Messages for Fastify errors, by error code. */
const MESSAGES: Readonly<Record<string, string>> = {
  FST_ERR_CTP_INVALID_MEDIA_TYPE: JSON_REQUIRED_MESSAGE,
  FST_ERR_CTP_BODY_TOO_LARGE: `the body is larger than ${LIMITS.bodyBytesMax / MiB} MiB.`,
  FST_CP_ERR_INVALID_CONTENT: 'the compression of the body does not match the Content-Encoding header.',
  FST_ERR_CTP_INVALID_CONTENT_LENGTH: 'the size of the body does not match the Content-Length header.',
  FST_ERR_BAD_URL: 'the path is not valid: a % must begin an escape such as %20, and the escapes must be UTF-8.',
}

/**
 * Converts a Fastify error to an `HttpError` if the request was at fault, for example because its body was too large or
 * violated the schema. Returns undefined for any other error.
 */
export function fromFastifyError(thrown: unknown): HttpError | undefined {
  if (!(thrown instanceof Error) || !('statusCode' in thrown) || typeof thrown.statusCode !== 'number') return undefined
  const { statusCode, message } = thrown
  if (statusCode >= 500) return undefined
  const sentence = 'code' in thrown ? MESSAGES[String(thrown.code)] : undefined
  return new HttpError(statusCode === 413 ? 'limit_exceeded' : 'invalid_argument', statusCode, sentence ?? message)
}

/**
 * Returns an error that describes a request's first schema violation. `part` names the invalid part of the request:
 * `body`, `querystring`, `headers` or `params`.
 */
export function violationError([first]: readonly FastifySchemaValidationError[], part: string): Error {
  const { keyword = '', instancePath = '', params = {}, message = 'is not valid' } = first ?? {}
  const name = instancePath.slice(1).replaceAll('/', '.')
  if (keyword === 'additionalProperties') {
    return new Error(`the body has an unknown field ${JSON.stringify(params.additionalProperty)}.`)
  }
  if (keyword === 'required' && part === 'querystring')
    return new Error(`the parameter ${params.missingProperty} is missing.`)
  const subject = name === '' ? `the ${part}` : part === 'headers' ? `the header ${name}` : name
  const rule = message.replace(/^must be (?=[io]|array)/, 'must be an ').replace(/^must be (?=[snb])/, 'must be a ')
  return new Error(`${subject} ${rule}.`)
}

/**
 * Sends an error response when a client sends invalid HTTP or sends its request too slowly. Writes directly to the
 * socket, because Fastify has no request object in these cases.
 */
export function rejectConnection(error: Error & { readonly code?: string }, socket: Socket): void {
  const problem = problemOfConnection(error)
  if (error.code === 'ECONNRESET' || !socket.writable || socket.bytesWritten > 0) {
    socket.destroy()
    return
  }
  const body = JSON.stringify(problem)
  const headers = `Connection: close\r\nContent-Type: application/problem+json\r\nContent-Length: ${Buffer.byteLength(body)}`
  socket.end(`HTTP/1.1 ${problem.status} ${problem.title}\r\n${headers}\r\n\r\n${body}`)
}

function problemOfConnection({ code }: { readonly code?: string }): Problem {
  switch (code) {
    case 'ERR_HTTP_REQUEST_TIMEOUT':
      return new HttpError('timeout', 408, 'the request took too long to arrive.').problem
    case 'HPE_HEADER_OVERFLOW':
      return new HttpError('limit_exceeded', 431, 'the headers are too large.').problem
    default:
      return new HttpError('invalid_argument', 400, 'this is not a valid HTTP request.').problem
  }
}
