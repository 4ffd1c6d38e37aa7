import { abbreviate } from '../lang/diagnostics/abbreviate.ts'
import { suggestion } from '../lang/diagnostics/suggestion.ts'
import { parseAddresses as parse } from '../proto/transport/address.ts'
import { reasonOf } from '../proto/util/reason.ts'
import { DecreeError } from './errors.ts'

// Run-time argument validation for callers that do not use TypeScript. Each check throws `invalid_argument`.

/** The names of all options in `T`. The compiler rejects a table that lacks one. */
export type OptionNames<T> = { readonly [Name in keyof Required<T>]: true }

/** The options of every call that sends requests. */
export const CALL_OPTIONS = { timeoutMs: true, signal: true } as const

/**
 * Checks an application's options: their names, `timeoutMs` and `signal`. An unknown option is an error, because
 * ignoring `ttl` or `dryrun` would store what the caller did not want stored. An undefined option counts as omitted.
 */
export function checkOptions<T extends object>(options: T | undefined, names: OptionNames<NoInfer<T>>): void {
  if (options === undefined) return
  const given = checkObject(options, 'the options')
  for (const name of Object.keys(given)) {
    if (Object.hasOwn(names, name) || given[name] === undefined) continue
    const known = Object.keys(names)
    const hint = suggestion(name, known) || (known.length === 0 ? '' : `; the options are ${known.join(', ')}`)
    throw invalid(`there is no option ${abbreviate(name)}${hint}`)
  }
  const { timeoutMs, signal } = given
  if (timeoutMs !== undefined) checkTimeout(timeoutMs)
  if (signal !== undefined && !isSignal(signal)) throw invalid(`signal is ${kindOf(signal)}; it must be an AbortSignal`)
}

/** Throws unless the timeout is a positive number. `Infinity` is allowed, and disables the timeout. */
export function checkTimeout(timeoutMs: unknown, name = 'timeoutMs'): void {
  if (typeof timeoutMs === 'number' && timeoutMs > 0) return
  const given = typeof timeoutMs === 'string' ? JSON.stringify(timeoutMs) : String(timeoutMs)
  throw invalid(`${name} is ${given}; it must be a number of milliseconds above 0`)
}

/** Throws unless the option is a boolean or undefined. */
export function checkFlag(value: unknown, name: string): void {
  if (value === undefined || typeof value === 'boolean') return
  throw invalid(`${name} is ${describeArgument(value)}; it must be true or false`)
}

/** Checks that `servers` is a string or a list of strings, and returns it as a list. */
export function checkServers(servers: unknown): readonly string[] {
  const list: unknown = typeof servers === 'string' ? [servers] : servers
  if (!Array.isArray(list)) throw invalid(`servers is ${kindOf(servers)}; it must be an address or a list of addresses`)
  const at = list.findIndex((server) => typeof server !== 'string')
  if (at < 0) return list
  throw invalid(`servers[${at}] is ${kindOf(list[at])}; it must be an address`)
}

/** Returns the `host:port` of each server. Throws `invalid_argument` for an invalid address and for an empty list. */
export function parseAddresses(texts: readonly string[]): readonly string[] {
  try {
    const addresses = parse(texts)
    if (addresses.length > 0) return addresses
  } catch (error) {
    const message = reasonOf(error)
    throw new DecreeError('invalid_argument', message, { cause: error })
  }
  throw new DecreeError('invalid_argument', 'no server address was specified')
}

/** Throws unless the value is an object other than an array. */
export function checkObject(value: unknown, what: string): Readonly<Record<string, unknown>> {
  if (isRecord(value)) return value
  throw invalid(`${what} must be an object, not ${kindOf(value)}`)
}

function isRecord(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}

function isSignal(value: unknown): boolean {
  return isRecord(value) && typeof value.aborted === 'boolean' && typeof value.addEventListener === 'function'
}

function kindOf(value: unknown): string {
  if (value === null || value === undefined) return String(value)
  if (Array.isArray(value)) return 'a list'
  return typeof value === 'object' ? 'an object' : `a ${typeof value}`
}

export function invalid(message: string): DecreeError {
  return new DecreeError('invalid_argument', message)
}

/** Formats a value for an error message. Strings are quoted to distinguish them from numbers. */
export function describeArgument(value: unknown): string {
  return typeof value === 'string' ? `the string ${JSON.stringify(value)}` : String(value)
}
