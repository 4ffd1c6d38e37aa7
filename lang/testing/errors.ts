import { TokenError } from '../errors.ts'
import { LanguageError } from '../index.ts'

/**
 * Calls `act` and returns the LanguageError that it throws. Fails the test if `act` succeeds or throws a different
 * error.
 */
export function errorOf(act: () => unknown): LanguageError {
  return thrown(act, LanguageError)
}

/** Like `errorOf`, but expects a TokenError. */
export function faultOf(act: () => unknown): TokenError {
  return thrown(act, TokenError)
}

function thrown<E extends Error>(act: () => unknown, type: new (...parameters: never[]) => E): E {
  try {
    act()
  } catch (error) {
    if (error instanceof type) return error
    throw error
  }
  throw new Error('nothing was thrown')
}
