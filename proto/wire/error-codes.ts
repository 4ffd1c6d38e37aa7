/** The error codes for failures that are not caused by the program itself. For program errors, see lang/errors.ts. */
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

/**
 * The `subject` of an error that rejects the access token itself. It distinguishes a bad token from a valid one with
 * insufficient permissions.
 */
export const TOKEN_SUBJECT = 'token'

/** The `subject` of the error for a request whose id has been used for a different request. */
export const REQUEST_ID_SUBJECT = 'request id'

/** The `subject` of the error for an entry of a backup that cannot be restored, even by a retry. */
export const BACKUP_ENTRY_SUBJECT = 'backup entry'

/** The name of the gRPC trailer that carries an error's `subject` field. */
export const SUBJECT_TRAILER = 'decree-subject'
