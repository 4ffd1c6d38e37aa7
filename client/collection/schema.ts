import { abbreviate } from '../../lang/diagnostics/abbreviate.ts'
import { DecreeError, type ErrorCode } from '../errors.ts'
import type { Input, Value } from '../value.ts'

/**
 * A schema from any library that supports Standard Schema, such as zod, valibot or ArkType. `T` is the schema's output
 * type.
 */
export interface Schema<T = unknown> {
  readonly '~standard': {
    readonly version: 1
    readonly vendor: string
    /** Validates a stored value, and converts it to the value that the application receives. */
    readonly validate: (value: unknown) => Validated<T> | Promise<Validated<T>>
  }
  /**
   * Converts an application value to its stored form. This method is the inverse of `validate`, and is provided by zod
   * and ArkType schemas.
   *
   * If a schema has no encoder, each value passes through `validate` twice: once when written and again when read. The
   * second pass must not change the value.
   */
  encode?(value: never): unknown
  /** The asynchronous version of `encode`. It takes precedence if both are present. */
  encodeAsync?(value: never): Promise<unknown>
}

type Validated<T> = { readonly value: T; readonly issues?: undefined } | { readonly issues: readonly Issue[] }

interface Issue {
  readonly message: string
  readonly path?: readonly (PropertyKey | { readonly key: PropertyKey })[] | undefined
}

/**
 * Encodes a value for the store. If the value does not match the schema, throws an `invalid_argument` error that names
 * the key.
 */
export async function encodeWithSchema<T>(schema: Schema<T>, key: string, value: T): Promise<Input> {
  const reject = mismatchErrorFactory('invalid_argument', 'the value for', key)
  const encode = encoderOf(schema)
  if (encode === undefined || isSchema(encode)) return (await validated(encode ?? schema, value, reject)) as Input
  try {
    return (await encode.call(schema, value as never)) as Input
  } catch (error) {
    throw rejectThrown(error, reject)
  }
}

/**
 * Returns the schema's encoder, if any. With ArkType, merely reading the `encode` property can throw, e.g. if the
 * schema's conversion is not reversible.
 */
function encoderOf(schema: Schema): Schema['encode'] {
  try {
    return schema.encodeAsync ?? schema.encode
  } catch {
    return undefined
  }
}

/** Whether `value` implements Standard Schema. */
export function isSchema(value: unknown): value is Schema {
  const { '~standard': standard } = Object(value) as Partial<Schema>
  return typeof standard?.validate === 'function'
}

/**
 * Decodes a stored value. Throws a `type_error` if the value does not match the schema. Pass `reject` to create a
 * different error.
 */
export function decodeWithSchema<T>(
  schema: Schema<T>,
  key: string,
  value: Value,
  reject: Reject = mismatchErrorFactory('type_error', 'the value stored under', key),
): Promise<T> {
  return validated(schema, value, reject)
}

/**
 * Creates the error for a value that does not match the schema. `issues` lists the path and reason of each mismatch.
 */
type Reject = (issues: string, cause: unknown) => DecreeError

async function validated<T>(schema: Schema<T>, value: unknown, reject: Reject): Promise<T> {
  let result: Validated<T>
  try {
    result = await schema['~standard'].validate(value)
  } catch (error) {
    // A schema may throw instead of reporting an issue, for example if it calls `JSON.parse`.
    throw rejectThrown(error, reject)
  }
  if (result.issues === undefined) return result.value
  throw reject(describeIssues(result.issues), result.issues)
}

function rejectThrown(error: unknown, reject: Reject): DecreeError {
  const { issues, message = error } = Object(error) as { readonly issues?: unknown; readonly message?: unknown }
  return Array.isArray(issues) ? reject(describeIssues(issues), issues) : reject(String(message), error)
}

function mismatchErrorFactory(code: ErrorCode, subject: string, key: string): Reject {
  return (issues, cause) =>
    new DecreeError(code, `${subject} ${JSON.stringify(abbreviate(key))} does not match the schema: ${issues}`, {
      cause,
    })
}

function describeIssues(issues: readonly Issue[]): string {
  const shownIssues = issues.slice(0, ISSUES_SHOWN).map(({ path = [], message }) => {
    const names = path.map((part) => String(typeof part === 'object' ? part.key : part))
    return names.length === 0 ? message : `${abbreviate(names.join('.'))}: ${message}`
  })
  const more = issues.length > ISSUES_SHOWN ? [`${issues.length - ISSUES_SHOWN} more`] : []
  return [...shownIssues, ...more].join('; ')
}

const ISSUES_SHOWN = 3
