/** Options for all channels to nodes, from clients and from other nodes. */
export const CONNECTION_OPTIONS = {
  // On a slow connection, the reply to a ping can be stuck behind other data, so we make gRPC's ping timeout very long.
  // We rely on `closeWhenSilent` instead, which closes a connection when nothing arrives at all. A ping every second
  // keeps a healthy connection from going silent.
  'grpc.keepalive_time_ms': 1_000,
  'grpc.keepalive_timeout_ms': 600_000,
  'grpc.keepalive_permit_without_calls': 1,
  // Allow frequent DNS lookups, because a host's address can change at any time, e.g. when a container restarts.
  'grpc.dns_min_time_between_resolutions_ms': 500,
  // Skip the DNS query for a gRPC service config, because Decree does not publish one.
  'grpc.service_config_disable_resolution': 1,
  // Channelz collects data for a debugging service that we do not use.
  'grpc.enable_channelz': 0,
  // Ignore any HTTP proxy that is configured in environment variables.
  'grpc.enable_http_proxy': 0,
  // Leave retries to the calling code, which knows whether a request is safe to repeat.
  'grpc.enable_retries': 0,
} as const
