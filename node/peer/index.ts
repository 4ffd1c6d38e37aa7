export type { Standing } from '../../proto/gen/decree/v1/peer.ts'
export { DividedNetwork } from './divided-network.ts'
export { grpcPeers } from './grpc.ts'
export { createMemoryNetwork } from './memory-network.ts'
export type { Link, Network, NetworkEvents, Traffic } from './network.ts'
export { connectPeers, type NetworkPeers } from './network-peers.ts'
export { RebuildPoll } from './rebuild-poll.ts'
export type { ComparisonBody, FileBody, MemberBody, RepairBody } from './row-messages.ts'
export type {
  FormMessage,
  PeerEvents,
  PeerMessage,
  PeerReport,
  PeerTransport,
  PeerTransportFactory,
  PingMessage,
} from './transport.ts'
