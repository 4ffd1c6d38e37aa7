import { createHash, randomBytes } from 'node:crypto'

/** A fixed prefix that makes Decree's secrets easy for people and secret scanners to recognize. */
const PREFIX = 'decree_'

/** A new secret for an access token, with 256 random bits. */
export function newSecret(): string {
  return PREFIX + randomBytes(32).toString('base64url')
}

/**
 * Returns the SHA-256 hash of a secret. Servers store only this hash. No salt is needed, because secrets are random.
 */
export function hashOfSecret(secret: string): Buffer {
  return createHash('sha256').update(secret).digest()
}

/** The name of the admin token file in a node's data directory. The token is valid until the node stops. */
export const ADMIN_TOKEN_FILE = 'admin-token'

/**
 * `npm start` passes its nodes one admin token in this environment variable, so that its prompt keeps working whichever
 * node restarts.
 */
export const START_TOKEN_VARIABLE = 'DECREE_START_TOKEN'
