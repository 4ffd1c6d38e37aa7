import { TOKEN_SUBJECT } from '../../proto/wire/error-codes.ts'
import type { ErrorCode } from '../errors.ts'

/**
 * Recovers the `subject` of an error from a node older than 0.2.0, which sends only a message. Clients of those versions
 * match the same phrases, so current nodes still use them.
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

/** A quoted key could contain any of these phrases, so they count only before the first quote. */
const TOKEN_REJECTED = /^[^"]*(access token is not valid|used with an access token|does not know the access token)/i
