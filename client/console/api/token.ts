import { signal } from '@preact/signals'

const STORAGE_KEY = 'decree-token'

/** The access token, or empty if there is none. The browser keeps it until the window is closed. */
export const token = signal(sessionStorage.getItem(STORAGE_KEY) ?? '')

export function saveToken(secret: string): void {
  sessionStorage.setItem(STORAGE_KEY, secret)
  token.value = secret
}

/** Why the last token stopped working, if the user has caused that. */
export const lossReason = signal('')

export function loseToken(reason: string): void {
  lossReason.value = reason
  saveToken('')
  askForToken()
}

/** Forgets the token and the draft. The reload discards the data that the token has read. */
export function signOut(): void {
  sessionStorage.clear()
  token.value = ''
  location.reload()
}

/** Whether the user is being prompted for an access token. */
export const isTokenWanted = signal(false)

/** Callbacks waiting for the user's answer. */
let waiting: ((isNew: boolean) => void)[] = []
/** Whether the user has declined to enter a token. If so, the token dialog no longer opens automatically. */
let isDeclined = false

/** Opens the dialog that prompts for an access token. */
export function askForToken(): void {
  isTokenWanted.value = true
}

/**
 * Asks the user for a new token after the node has rejected one. Skips the prompt if the token has already been
 * replaced or the user declined earlier. Resolves with true if a new token is available.
 */
export function replaceRejectedToken(rejected: string): Promise<boolean> {
  if (token.value !== rejected) return Promise.resolve(true)
  if (isDeclined) return Promise.resolve(false)
  askForToken()
  return new Promise((resolve) => waiting.push(resolve))
}

/** Completes the token prompt. `secret` is the token that the user entered, or null if the user declined. */
export function respondToTokenRequest(secret: string | null): void {
  isTokenWanted.value = false
  isDeclined = secret === null
  if (secret) lossReason.value = ''
  if (secret !== null) saveToken(secret)
  for (const resolve of waiting) resolve(secret !== null)
  waiting = []
}
