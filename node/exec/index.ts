export { decodeRestoreChunk } from './admin/restore.ts'
export { Executor } from './cluster/executor.ts'
export { ForwardedRequests } from './cluster/forwarded-requests.ts'
export * from './shared.ts'
