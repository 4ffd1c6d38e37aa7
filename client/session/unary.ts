import { Metadata, type ServiceError, status } from '@grpc/grpc-js'
import { onAbort } from './cancellation.ts'

/** Makes a call that has one response, with these metadata and options. */
export type UnaryCall<R> = (
  metadata: Metadata,
  options: { readonly deadline: number },
  done: (error: ServiceError | null, response: R) => void,
) => { cancel(): void }

/** Resolves with the response. Rejects with a `ServiceError`; at once when the signal fires. `token`: empty: none. */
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
      // grpc-js reports a proxy's 404 as UNIMPLEMENTED, but the proxy may have a route to the node again in a moment.
      else if (error.code !== status.UNIMPLEMENTED || isGrpcRejection(error)) reject(error)
      else reject(Object.assign(error, { code: status.UNAVAILABLE }))
    })
    const release = signal && onAbort(signal, () => made.cancel())
  })
}

/** Whether a gRPC server has sent this status instead of a response. Otherwise grpc-js may have derived it from a proxy's HTTP status. */
export function isGrpcRejection({ metadata }: ServiceError): boolean {
  return metadata.get('content-type').some((type) => String(type).startsWith('application/grpc'))
}
