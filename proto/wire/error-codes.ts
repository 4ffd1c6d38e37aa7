/** The error codes in responses for failures not caused by the program. For the others, see lang/errors.ts. */
export const CALL_ERROR_CODES = [
  'timeout',
  'cancelled',
  'unreachable',
  'overloaded',
  'session_expired',
  'settled',
  'closed',
  'protocol_error',
  'version_mismatch',
  'internal',
  'compacted',
  'future_revision',
  'unknown_program',
] as const

/** One of `CALL_ERROR_CODES`. */
export type CallErrorCode = (typeof CALL_ERROR_CODES)[number]

/** The `subject` of an error that rejects the access token itself, rather than one operation. */
export const TOKEN_SUBJECT = 'token'

/** The trailer that carries the `subject` of a gRPC status. */
export const SUBJECT_TRAILER = 'decree-subject'
