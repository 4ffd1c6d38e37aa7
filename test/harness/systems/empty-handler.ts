import { startListener } from './listener.ts'
import { runningPid, type System } from './system.ts'

/**
 * Starts an HTTP server that answers every request with `entry` and does no other work. The server uses the same
 * framework as Decree's nodes.
 */
export async function startEmptyHandler(entry: object): Promise<System> {
  const { address, pid, stop } = await startListener('./empty-handler-process.js', JSON.stringify(entry))
  return {
    title: 'Fastify with an empty handler: one process, which stores nothing',
    addresses: [address],
    processes: () => [runningPid(pid)],
    progress: async () => null,
    stop,
  }
}
