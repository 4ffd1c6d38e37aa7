export { manageConnections } from './connections.ts'
export { clientsMax, descriptorsMax, reservedDescriptors } from './descriptors.ts'
export { type Guard, NodeServer } from './node-server.ts'
export type { ListenerTlsOptions } from './secure-listener.ts'
