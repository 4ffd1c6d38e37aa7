import { shown } from '../../lang/diagnostics/shown.ts'
import { DecreeError } from '../errors.ts'
import type { Input, Value } from '../value.ts'

/**
 * A schema of any library that supports Standard Schema, such as zod, valibot or ArkType. `T` is the type of the values
 * that it returns.
 */
export interface Schema<T = unknown> {
  readonly '~standard': {
    readonly version: 1
    readonly vendor: string
    /** Checks a stored value, and returns what the application gets. */
    readonly validate: (value: unknown) => Validated<T> | Promise<Validated<T>>
  }
  /**
   * Turns a value of the application into the one that is stored, which `validate` turns back. Schemas of zod and ArkType
   * have this method. Without it, a value is stored as `validate` returns it.
   */
  encode?(value: never): unknown
  /** Like `encode`, and preferred. */
  encodeAsync?(value: never): Promise<unknown>
}

type Validated<T> = { readonly value: T; readonly issues?: undefined } | { readonly issues: readonly Issue[] }

interface Issue {
  readonly message: string
  readonly path?: readonly (PropertyKey | { readonly key: PropertyKey })[] | undefined
}

/** Encodes a value for the store. Throws `invalid_argument`, naming the key, if it does not fit the schema. */
export async function encodeBy<T>(schema: Schema<T>, key: string, value: T): Promise<Input> {
  const encode = encoderOf(schema)
  if (encode === undefined || isSchema(encode)) {
    return (await validated(encode ?? schema, 'invalid_argument', key, value)) as Input
  }
  try {
    return (await encode.call(schema, value as never)) as Input
  } catch (error) {
    const { issues, message = error } = Object(error) as { readonly issues?: unknown; readonly message?: unknown }
    if (Array.isArray(issues)) throw unfitting('invalid_argument', key, issues)
    throw unfitting('invalid_argument', key, [{ message: String(message) }], error)
  }
}

/** With ArkType, this is a schema again, and reading it throws if the type has no inverse or no codecs are loaded. */
function encoderOf(schema: Schema): Schema['encode'] {
  try {
    return schema.encodeAsync ?? schema.encode
  } catch {
    return undefined
  }
}

/** Whether this is a schema of a library that supports Standard Schema. */
export function isSchema(value: unknown): value is Schema {
  const { '~standard': standard } = Object(value) as Partial<Schema>
  return typeof standard?.validate === 'function'
}

/** Decodes a stored value. Throws `type_error`, naming the key, if it does not fit the schema. */
export function decodeBy<T>(schema: Schema<T>, key: string, value: Value): Promise<T> {
  return validated(schema, 'type_error', key, value)
}

async function validated<T>(schema: Schema<T>, code: Refusal, key: string, value: unknown): Promise<T> {
  const result = await schema['~standard'].validate(value)
  if (result.issues === undefined) return result.value
  throw unfitting(code, key, result.issues)
}

type Refusal = 'invalid_argument' | 'type_error'

function unfitting(code: Refusal, key: string, issues: readonly Issue[], cause: unknown = issues): DecreeError {
  const shownIssues = issues.slice(0, ISSUES_SHOWN).map(({ path = [], message }) => {
    const names = path.map((part) => String(typeof part === 'object' ? part.key : part))
    return names.length === 0 ? message : `${shown(names.join('.'))}: ${message}`
  })
  const more = issues.length > ISSUES_SHOWN ? [`${issues.length - ISSUES_SHOWN} more`] : []
  const subject = code === 'type_error' ? 'the value stored under' : 'the value for'
  const message = `${subject} ${JSON.stringify(shown(key))} does not fit the schema: ${[...shownIssues, ...more].join('; ')}`
  return new DecreeError(code, message, { cause })
}

const ISSUES_SHOWN = 3
