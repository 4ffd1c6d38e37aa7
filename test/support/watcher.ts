import { type ClientDuplexStream, credentials, Metadata, type ServiceError } from '@grpc/grpc-js'
import {
  type KeyChange,
  StoreClient,
  type WatchBatch,
  type WatchRequest,
  type WatchResponse,
} from '../../proto/gen/decree/v1/store.ts'

/** A `Watch` stream with a single watch. It uses the generated gRPC client directly, bypassing the client library. */
export class Watcher {
  readonly batches: WatchBatch[] = []
  /** The watch has received all changes up to this revision. */
  revision = 0
  responses = 0
  /** The error that closed the call, or null while it is open. */
  ended: ServiceError | null = null
  readonly #client: StoreClient
  readonly #call: ClientDuplexStream<WatchRequest, WatchResponse>

  constructor(address: string, prefix: string, after?: number, token?: string) {
    this.#client = new StoreClient(address, credentials.createInsecure())
    const metadata = new Metadata()
    if (token !== undefined) metadata.set('authorization', `Bearer ${token}`)
    this.#call = this.#client.watch(metadata)
    this.#call.on('data', (response: WatchResponse) => {
      this.responses += 1
      this.batches.push(...response.batches)
      for (const batch of response.batches) if (!batch.more) this.revision = Math.max(this.revision, batch.revision)
      this.revision = Math.max(this.revision, response.revision)
    })
    this.#call.on('error', (error: ServiceError) => {
      this.ended = error
    })
    this.#call.write({ begin: [{ id: 1, prefix, after }], end: [] })
  }

  get changes(): readonly KeyChange[] {
    return this.batches.flatMap(({ changes }) => changes)
  }

  close(): void {
    this.#call.cancel()
    this.#client.close()
  }
}
