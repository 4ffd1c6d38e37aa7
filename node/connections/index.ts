export type { ConnectionPolicy } from './connections.ts'
export { clientsMax, descriptorsMax, ownDescriptors } from './descriptors.ts'
export { type Guard, NodeServer } from './node-server.ts'
export type { Protection } from './secure-listener.ts'
