/** The names of the response headers that a node sends when a client opens a stream. */
export const HEADERS = {
  /** The addresses of all nodes. This header asks the client to report its round-trip time to each node. */
  nodes: 'decree-nodes',
  /** The current members, as encoded by `encodeMembers`. */
  members: 'decree-members',
  /** Announces that the node forwards requests to the leader instead of redirecting the client. */
  forwardsRequests: 'decree-passes-on',
  /** Announces that the node will forward a request to the leader if the client asks for forwarding. */
  forwardsOnRequest: 'decree-can-pass-on',
  /** Tells the library of 0.9.0 that it may run read-only programs without opening a session. */
  freeReads: 'decree-reads-need-no-session',
} as const

interface Members {
  /** Increases with each membership change. */
  readonly version: number
  readonly addresses: readonly string[]
}

/** Formats a membership's version and addresses as a header value, such as `3 10.0.0.1:50051,10.0.0.2:50051`. */
export function encodeMembers({ version, addresses }: Members): string {
  return `${version} ${addresses.join()}`
}

/** Parses the output of `encodeMembers`. Returns undefined if the text is malformed. */
export function decodeMembers(text: string): { version: number; addresses: string[] } | undefined {
  const [, version, addresses] = /^(\d{1,15}) (\S+)$/.exec(text) ?? []
  return version === undefined || addresses === undefined
    ? undefined
    : { version: Number(version), addresses: addresses.split(',') }
}
