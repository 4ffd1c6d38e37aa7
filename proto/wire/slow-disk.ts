/**
 * A disk is slow if its median sync takes at least this many ms. Such syncs block the node's main thread (see
 * `DiskSync`). Shorter ones hardly slow down a leader, because the followers' votes can choose a decree without its own.
 */
export const SLOW_DISK_MS = 100
