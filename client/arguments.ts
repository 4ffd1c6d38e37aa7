import { parseAddresses as parse } from '../proto/transport/address.ts'
import { reasonOf } from '../proto/util/reason.ts'
import { DecreeError } from './errors.ts'

// Run-time argument validation for callers that do not use TypeScript. Each check throws `invalid_argument`.

/** Option names familiar from other libraries, each paired with Decree's equivalent. */
const MISNAMED_OPTIONS = [
  ['timeout', 'timeoutMs'],
  ['ttl', 'ttlMs'],
] as const
const warned = new Set<string>()

/**
 * Warns once that the option `name` has no effect, and suggests `meant` instead. This is only a warning, because an
 * error would break applications that otherwise work.
 */
function warn(name: string, meant: string): void {
  if (warned.has(name)) return
  warned.add(name)
  process.emitWarning(`there is no option ${name}; did you mean ${meant}, in milliseconds?`, 'DecreeWarning')
}

/** Checks `options.timeoutMs` and `options.signal`. Does nothing if `options` is undefined. */
export function validateCallOptions(options: unknown, what: string): void {
  if (options === undefined) return
  const given = checkObject(options, what)
  for (const [name, meant] of MISNAMED_OPTIONS)
    if (given[name] !== undefined && given[meant] === undefined) warn(name, meant)
  const { timeoutMs, signal } = given
  if (timeoutMs !== undefined) checkTimeout(timeoutMs)
  if (signal !== undefined && !isSignal(signal)) throw invalid(`signal is ${kindOf(signal)}; it must be an AbortSignal`)
}

/** Throws if a write is given the option `dryRun`. Ignoring it would commit what the caller only wanted to try. */
export function rejectDryRun(options: unknown): void {
  if (Object(options).dryRun) throw invalid('only run, call and migrate have the option dryRun')
  rejectMisspelledDryRun(options)
}

/** Matches `dryRun` and its near misses, such as `dry_run`, `isDryRun`, `dry` and `dyrRun`. */
export const DRY_RUN_NAME = /^[-_]*(is[-_]?)?(dry|d[ryi]{1,3}[-_ ]?[run]{2,4}s?)$/i

/** Throws if a near miss of `dryRun` is set. Other unknown options are ignored, because applications may pass them. */
export function rejectMisspelledDryRun(options: unknown): void {
  if (!isRecord(options)) return
  for (const name in options)
    if (name !== 'dryRun' && DRY_RUN_NAME.test(name) && options[name])
      throw invalid(`there is no option ${name}; did you mean dryRun, an option of run, call and migrate?`)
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
