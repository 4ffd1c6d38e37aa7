import type { Attributes, Tracer, TracerProvider } from '@opentelemetry/api'
import { programName } from '../../lang/module/names.ts'
import { withoutLiterals } from '../../lang/parse/without-literals.ts'
import { hostOf, portOf } from '../../proto/transport/address.ts'
import { DecreeError } from '../errors.ts'
import type { Session } from '../session/session.ts'

/**
 * The `globalThis` key under which `@opentelemetry/api` stores the application's registered providers. All copies of
 * that package share the key, so this library can find the tracer without loading the package.
 */
const REGISTRY = Symbol.for('opentelemetry.js.api.1')

/** The values of `SpanKind.CLIENT` and `SpanStatusCode.ERROR`, copied from `@opentelemetry/api`. */
const CLIENT = 2
const ERROR = 2

let provider: TracerProvider | undefined
let tracer: Tracer | undefined

/** Returns the tracer, or undefined if the application does not use OpenTelemetry. */
function currentTracer(): Tracer | undefined {
  const { [REGISTRY]: registry } = globalThis as { readonly [REGISTRY]?: { readonly trace?: TracerProvider } }
  if (registry?.trace !== provider) {
    provider = registry?.trace
    tracer = provider?.getTracer('decree')
  }
  return tracer
}

/**
 * Runs `act` in a span if the application uses OpenTelemetry. The span's name and attributes follow OpenTelemetry's
 * semantic conventions for database clients.
 *
 * @param operation the name of the method that the application called, such as `put`
 * @param text the source of the Decree program, if the application supplied one
 */
export function traced<T>(
  session: Pick<Session, 'routes'>,
  operation: string,
  act: () => Promise<T>,
  text?: string,
): Promise<T> {
  const tracer = currentTracer()
  if (tracer === undefined) return act()
  const { address } = session.routes.leader
  const attributes: Attributes = {
    'db.system.name': 'decree',
    'db.operation.name': operation,
    'server.address': hostOf(address),
    'server.port': portOf(address),
  }
  const name = text === undefined ? undefined : programName(text)
  if (name !== undefined) attributes['db.stored_procedure.name'] = name
  const shown = text === undefined || name !== undefined ? undefined : redactProgram(text)
  if (shown !== undefined) attributes['db.query.text'] = shown
  const spanName = name === undefined ? operation : `${operation} ${name}`
  return tracer.startActiveSpan(spanName, { kind: CLIENT, attributes }, async (span) => {
    try {
      return await act()
    } catch (error) {
      // Record only the error's code or name, because the error message could reveal keys and values.
      if (error instanceof DecreeError) span.setAttribute('db.response.status_code', error.code)
      span.setAttribute('error.type', error instanceof DecreeError ? error.code : nameOf(error))
      span.setStatus({ code: ERROR })
      throw error
    } finally {
      span.end()
    }
  })
}

/**
 * Returns the program text with its literals removed. Returns undefined for invalid text, leaving the server to report
 * the syntax error.
 */
function redactProgram(text: string): string | undefined {
  try {
    return withoutLiterals(text)
  } catch {
    return undefined
  }
}

/** Returns the error's name, or `_OTHER`, which is OpenTelemetry's placeholder for an unknown error type. */
function nameOf(error: unknown): string {
  return error instanceof Error ? error.name : '_OTHER'
}
