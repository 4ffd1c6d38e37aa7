import { TOKEN_SUBJECT } from '../../proto/wire/error-codes.ts'
import type { ErrorCode } from '../errors.ts'

/**
 * Extracts an error's `subject` from its message, because nodes older than 0.2.0 do not send that field. Current nodes
 * must keep the wording of these messages, because clients older than 0.2.0 also parse them.
 */
export function legacySubject(code: ErrorCode, message: string): string | undefined {
  switch (code) {
    case 'limit_exceeded':
      return /exceeds (\w+Max)/.exec(message)?.[1]
    case 'unknown_parameter':
      return /names no parameter \$(\w+)/.exec(message)?.[1]
    case 'not_allowed':
      return TOKEN_REJECTED.test(message) ? TOKEN_SUBJECT : undefined
    default:
      return undefined
  }
}

/**
 * Matches messages about a rejected access token. Only the text before the first quotation mark is searched, because a
 * key quoted in the message could contain the same phrases.
 */
const TOKEN_REJECTED = /^[^"]*(access token is not valid|used with an access token|does not know the access token)/i
