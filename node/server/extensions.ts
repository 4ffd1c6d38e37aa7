import type { Network } from '../peer/index.ts'
import type { Storage } from '../store/index.ts'

/** Parts of a server that an application can replace. */
export interface Extensions {
  /** Keeps the node's data instead of a directory. */
  readonly storage?: Storage
  /** Carries the messages between nodes instead of gRPC. Clients still use gRPC. */
  readonly network?: Network
}
