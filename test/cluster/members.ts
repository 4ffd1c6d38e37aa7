import { runClient } from '../../client/testing/run-client.ts'
import type { ProcessCluster } from '../support/cluster.ts'
import { statusOf } from '../support/status.ts'
import { waitFor } from '../support/wait.ts'

/** Runs `client member …` against the cluster's founding members. Runs in-process, which is faster than spawning. */
export function member(cluster: ProcessCluster, ...args: readonly string[]): ReturnType<typeof runClient> {
  return runClient(['--server-ip', cluster.addresses.join(), 'member', ...args])
}

/** Starts a new node that is configured with the cluster's addresses, and waits until it responds. */
export async function startNew(
  cluster: ProcessCluster,
  address: string,
  options: readonly string[] = [],
): Promise<void> {
  cluster.start(address, { nodeIps: [...cluster.addresses, address], options })
  await waitFor(`${address} to answer`, () => statusOf(address, false).then(() => true))
}
