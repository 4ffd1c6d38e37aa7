import { createHash, randomBytes } from 'node:crypto'

/** Makes secrets easy to recognize for people and secret scanners. */
const PREFIX = 'decree_'

/** A new secret for an access token, with 256 random bits. */
export function newSecret(): string {
  return PREFIX + randomBytes(32).toString('base64url')
}

/** The only form in which servers store a secret: its SHA-256. The secret is random, so no salt is needed. */
export function hashOfSecret(secret: string): Buffer {
  return createHash('sha256').update(secret).digest()
}

/** The file in a node's data directory that holds a token valid for as long as the node runs. */
export const ADMIN_TOKEN_FILE = 'admin-token'
