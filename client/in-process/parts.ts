import { checkObject, invalid } from '../arguments.ts'

/** The node components that an application can replace, and the methods that each replacement must have. */
const METHODS = { storage: ['open'], network: ['connect'], log: ['debug', 'info', 'warn', 'error'] } as const

type Component = keyof typeof METHODS

/** Validates the custom components in the options. Throws `invalid_argument`. */
export function checkComponents(options: { readonly [P in Component]?: unknown }): void {
  for (const part of ['storage', 'network', 'log'] as const) {
    if (options[part] !== undefined) checkComponent(part, options[part], part)
  }
}

/** Validates one component. `what` names it in error messages. Throws `invalid_argument`. */
export function checkComponent(part: Component, value: unknown, what: string): void {
  const given = checkObject(value, what)
  const missing = METHODS[part].filter((method) => typeof given[method] !== 'function')
  if (missing.length > 0) throw invalid(`${what} has no method ${missing.join(', ')}`)
}
