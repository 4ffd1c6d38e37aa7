import type { IncomingHttpHeaders } from 'node:http'
import { type Parsed, parseEncoding } from '../../json/value.ts'
import { LIMITS } from './limits.ts'
import { HttpError, invalid } from './problem.ts'

declare module 'fastify' {
  interface FastifyContextConfig {
    /**
     * The nesting level at which the JSON body contains Decree values: 0 if the whole body is a value, 1 if each
     * top-level field is a value, and so on. The parser converts these values straight to the wire format (see
     * `parseEncoding`). Omit this option if the body contains no Decree values.
     */
    readonly valueDepth?: number
  }
}

/** A strict UTF-8 decoder. It preserves a leading byte order mark, which is part of the client's text. */
const UTF8 = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true })

/** Returns the media type of a request's body, or an empty string if there is no `Content-Type` header. */
export function bodyType({ headers }: { readonly headers: IncomingHttpHeaders }): string {
  return (headers['content-type'] ?? '').replace(/;.*/s, '').trim().toLowerCase()
}

/**
 * Whether a body with this content type may be JSON. Form data and a missing type also qualify, because `curl -d`
 * labels every body as a form and some clients send no content type.
 */
export function mayBeJson(type: string): boolean {
  return type === '' || type === 'application/x-www-form-urlencoded' || /[/+]json$/.test(type)
}

/**
 * Parses a request body as JSON, without rounding large ints as `JSON.parse` would. Returns undefined for an empty
 * body. Rejects invalid UTF-8, because replacement characters would silently alter the text.
 *
 * `valueDepth` is the nesting level at which the body contains Decree values (see `parseEncoding`). If the JSON is
 * invalid, `advice` is appended to the error message.
 */
export function parseBody(body: Uint8Array, valueDepth = Number.POSITIVE_INFINITY, advice = ''): Parsed | undefined {
  if (body.length === 0) return undefined
  // `checkShape` costs an extra pass, so skip it if the body is too short to have too many elements. The parser still
  // enforces the nesting limit.
  if (body.length > LIMITS.bodyPartsMax) checkShape(body)
  try {
    return parseEncoding(decodeText(body).replace(/^\ufeff/, ''), valueDepth, LIMITS.bodyNestingMax)
  } catch (error) {
    checkShape(body)
    if (!(error instanceof SyntaxError)) throw error
    throw invalid(`the body is not valid JSON: ${error.message}${advice}.`)
  }
}

function checkShape(body: Uint8Array): void {
  const problem = shapeProblem(body)
  if (problem !== undefined) throw new HttpError('limit_exceeded', 413, `the body ${problem}.`)
}

export function decodeText(body: Uint8Array): string {
  try {
    return UTF8.decode(body)
  } catch {
    throw invalid('the body is not valid UTF-8.')
  }
}

const QUOTE = 0x22
const BACKSLASH = 0x5c
const isOpening = (sign: number | undefined) => sign === 0x5b || sign === 0x7b
const isClosing = (sign: number | undefined) => sign === 0x5d || sign === 0x7d
const COMMA = 0x2c
const COLON = 0x3a

/**
 * Checks whether a JSON text has too many elements or is nested too deeply. Returns the problem as a sentence fragment,
 * or undefined if there is none. The text need not be valid JSON.
 *
 * Limiting the body's size is not enough, because a body well below that limit can still contain millions of numbers or
 * lists. Parsing them would block all other requests.
 */
export function shapeProblem(text: Uint8Array): string | undefined {
  let depth = 0
  /** Counts list elements, object keys and object values. */
  let parts = 0
  for (let at = 0; at < text.length; at += 1) {
    const byte = text[at]
    if (byte === QUOTE) {
      for (at += 1; at < text.length && text[at] !== QUOTE; at += 1) if (text[at] === BACKSLASH) at += 1
    } else if (byte === COMMA || byte === COLON) parts += 1
    else if (isOpening(byte)) {
      depth += 1
      if (!isClosing(text[at + 1])) parts += 1
      if (depth > LIMITS.bodyNestingMax) return `is nested deeper than ${LIMITS.bodyNestingMax} lists and objects`
    } else if (isClosing(byte)) depth -= 1
  }
  return parts > LIMITS.bodyPartsMax ? `has more than ${LIMITS.bodyPartsMax} elements` : undefined
}

/** Returns a parsed JSON body if it is an object, and an empty object otherwise. */
export function fieldsOf(body: unknown): { readonly [name: string]: Parsed | undefined } {
  return typeof body === 'object' && body !== null ? (body as { readonly [name: string]: Parsed }) : {}
}
