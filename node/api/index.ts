export type { LoadStatus } from '../../proto/gen/decree/v1/store.ts'
export {
  type AdminHandler,
  decodeTokenRequest,
  decodeTokenUpdate,
  modulesResponse,
  restoreResponse,
  serveAdmin,
  tokensResponse,
} from './admin.ts'
export { Gate } from './gate.ts'
export type { ApiHandler, Membership, RequestForwarder } from './handler.ts'
export { serveHealth } from './health.ts'
export { InProcessServer } from './in-process.ts'
export type { LiveRunner } from './live.ts'
export { CallTimes } from './load.ts'
export { serveNear } from './near.ts'
export { serveReflection } from './reflection.ts'
export type { HeldStatus, NodeReport, NodeStatus } from './status.ts'
export { serveClients } from './store.ts'
export { ServedThreadCall } from './thread-call.ts'
