/**
 * Thrown when data from a peer, a client or the disk violates the protocol or format. The message describes the
 * violation in one sentence.
 */
export class ProtocolError extends Error {
  override readonly name = 'ProtocolError'
}
