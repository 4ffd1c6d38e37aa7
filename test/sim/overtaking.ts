import { isRenewal, type Request, type Response } from '../../node/exec/requests.ts'
import type { World } from './world.ts'

interface Pending {
  readonly request: Request
  /** The requests that arrived later, but were committed first. */
  readonly overtakers: { readonly request: Request; readonly revision: number }[]
}

/** The unanswered requests of each node's process, in order of arrival. */
const PENDING = new WeakMap<object, Set<Pending>>()

/** Records the witnesses for the order of execution. Call the returned function with the response to `request`. */
export function observeOrder({ witness }: World, engine: object, request: Request): (response: Response) => void {
  const all = PENDING.get(engine) ?? new Set()
  const own: Pending = { request, overtakers: [] }
  PENDING.set(engine, all.add(own))
  return (response) => {
    if (response.type === 'committed') {
      const { revision } = response
      for (const earlier of all) {
        if (earlier === own) break
        earlier.overtakers.push({ request, revision })
      }
      for (const { request: other } of own.overtakers.filter((each) => each.revision < revision)) {
        if (other.caller?.hash !== request.caller?.hash) witness.record('request overtook one with another token')
        if (other.session === request.session && isRenewal(other) && !isRenewal(request))
          witness.record('renewal overtook a request of its session')
      }
    }
    all.delete(own)
  }
}
