/** A JSON value in a history: a stored value, a parameter or a result. */
export type Json = null | boolean | number | string | readonly Json[] | { readonly [name: string]: Json }

export function isObject(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}

/** Returns a canonical string for a value, independent of the order of object members. */
export function canonicalJson(value: Json): string {
  return JSON.stringify(value, (_name, inner: unknown) =>
    isObject(inner) ? Object.fromEntries(Object.entries(inner).sort(([a], [b]) => (a < b ? -1 : 1))) : inner,
  )
}

/** Formats a value for use in a message. Long values are truncated in the middle. */
export function show(value: Json): string {
  const text = JSON.stringify(value)
  return text.length <= SHOWN_LENGTH_MAX ? text : `${text.slice(0, SHOWN_HEAD)}…${text.slice(-SHOWN_TAIL)}`
}

const SHOWN_LENGTH_MAX = 120
const SHOWN_HEAD = 60
const SHOWN_TAIL = 50
