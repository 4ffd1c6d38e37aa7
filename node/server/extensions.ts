import type { Network } from '../peer/index.ts'
import type { OnCall } from '../runtime/observed-call.ts'
import type { Storage } from '../store/index.ts'

/** Parts of a server that an application can replace. */
export interface Extensions {
  /** Custom storage for the node's data, used in place of a data directory. */
  readonly storage?: Storage
  /** Custom transport for messages between nodes, used in place of gRPC. Clients still use gRPC. */
  readonly network?: Network
  /** Lets `decree-client dev` print calls. `startServer` does not offer it. */
  readonly onCall?: OnCall
  /** Lets `decree-client dev` delay calls until its modules are deployed. `startServer` does not offer it. */
  readonly isDeploying?: () => boolean
}
