import { setImmediate } from '../../proto/util/timers.ts'
import type { LiveRunner } from '../api/index.ts'
import { RETRY_RESPONSE } from '../exec/index.ts'

/**
 * Forwards the runs of an in-process node's live queries to the leader. `reach` returns the node at an address, or null
 * if that node is stopped or a partition separates the two nodes.
 */
export function localForwarder(node: LiveRunner, reach: (address: string) => LiveRunner | null): LiveRunner {
  return {
    nowMs: () => node.nowMs(),
    submit: (request, respond) =>
      node.submit(request, (own) => {
        if (own.type !== 'redirect' || own.leader === null) return respond(own)
        const { address } = own.leader
        setImmediate(() => {
          const leader = reach(address)
          if (leader === null) return respond(RETRY_RESPONSE)
          leader.submit(request, (response) => respond(reach(address) === leader ? response : RETRY_RESPONSE))
        })
      }),
  }
}
