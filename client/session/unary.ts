import { Metadata, type ServiceError, status } from '@grpc/grpc-js'
import { onAbort } from './cancellation.ts'

/** Starts a unary call with the given metadata and options. */
export type UnaryCall<R> = (
  metadata: Metadata,
  options: { readonly deadline: number },
  done: (error: ServiceError | null, response: R) => void,
) => { cancel(): void }

/**
 * Makes a unary gRPC call. Resolves with the response, or rejects with a `ServiceError`. Rejects immediately when the
 * signal fires. If `token` is empty, no authorization header is sent.
 */
export function unary<R>(
  call: UnaryCall<R>,
  { timeoutMs, signal, token = '' }: { timeoutMs: number; signal?: AbortSignal | undefined; token?: string },
): Promise<R> {
  const metadata = new Metadata()
  if (token !== '') metadata.set('authorization', `Bearer ${token}`)
  return new Promise((resolve, reject) => {
    const made = call(metadata, { deadline: Date.now() + timeoutMs }, (error, response) => {
      release?.()
      if (error === null) resolve(response)
      else reject(correctMissingRoute(error))
    })
    const release = signal && onAbort(signal, () => made.cancel())
  })
}

/**
 * Converts a proxy's UNIMPLEMENTED error to UNAVAILABLE. The error means that the proxy currently has no route to the
 * node.
 *
 * We assume that the error came from a proxy if it is a plain HTTP 404 or has no message. A node always sends a gRPC
 * status with a message.
 */
export function correctMissingRoute(error: ServiceError): ServiceError {
  if (error.code !== status.UNIMPLEMENTED || (error.details !== '' && isGrpcRejection(error))) return error
  return Object.assign(error, { code: status.UNAVAILABLE, details: error.details || 'Received HTTP status code 404' })
}

/**
 * Whether the error status was sent by a gRPC server. If not, grpc-js may have derived it from a proxy's HTTP status.
 */
export function isGrpcRejection({ metadata }: ServiceError): boolean {
  return metadata.get('content-type').some((type) => String(type).startsWith('application/grpc'))
}
