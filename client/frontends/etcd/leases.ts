import { randomBytes } from 'node:crypto'
import { TTL_MS_MAX } from '../../../lang/runtime/ttl.ts'
import type { LeaseDefinition } from '../../../proto/gen/etcd.ts'
import { listOf } from '../../program/requests.ts'
import { isNull } from '../../wire/parts.ts'
import { headerAt, headerOf, run, type Serving } from './call.ts'
import { intOf, textIn } from './entries.ts'
import { leaseExists, leaseNotFound, leaseTooLong } from './errors.ts'
import { bytesOf, LEASES, leaseId, leaseKey } from './keys.ts'

/** As in etcd, which rounds up to what its election of a leader may take. */
const SECONDS_MIN = 2n

const GRANT = 'if exists $lease { abort null; } put $lease $seconds ttl $seconds * 1000;'
const REVOKE = 'if !exists $lease { abort null; } delete $lease;'
const KEEP = 'seconds = get $lease ?? 0; if seconds > 0 { put $lease seconds ttl seconds * 1000; } return seconds;'
const LOOK = 'if !exists $lease { return null; } return [(expires $lease) - now(), get $lease, owned($lease)];'
const LIST = 'found = []; for lease, seconds in scan $leases { found = append(found, lease); } return found;'

export const leases = {
  async leaseGrant(call, { ID, TTL }) {
    const seconds = TTL < SECONDS_MIN ? SECONDS_MIN : TTL
    if (seconds * 1000n > TTL_MS_MAX) throw leaseTooLong()
    // Clients in JavaScript and JSON can read it without loss, and CoreDNS takes its lower half for a time.
    const id = ID === 0n ? BigInt(randomBytes(6).readUIntBE(0, 6)) + (1n << 48n) : ID
    const answer = await run(call, GRANT, { lease: leaseKey(id), seconds })
    if (answer.$case === 'aborted') throw leaseExists()
    return { header: headerAt(answer.value.revision), ID: id, TTL: seconds, error: '' }
  },

  async leaseRevoke(call, { ID }) {
    const answer = await run(call, REVOKE, { lease: leaseKey(ID) })
    if (answer.$case === 'aborted') throw leaseNotFound()
    return { header: headerAt(answer.value.revision) }
  },

  async leaseKeepAlive(call, requests, send) {
    for await (const { ID } of requests) {
      const answer = await run(call, KEEP, { lease: leaseKey(ID) })
      await send({ header: headerOf(answer), ID, TTL: intOf(answer.value.value) })
    }
  },

  async leaseTimeToLive(call, { ID, keys }) {
    const answer = await run(call, LOOK, { lease: leaseKey(ID) })
    const header = headerOf(answer)
    const { value } = answer.value
    if (isNull(value)) return { header, ID, TTL: -1n, grantedTTL: 0n, keys: [] }
    const [leftMs, granted, owned] = listOf(value)
    return {
      header,
      ID,
      TTL: BigInt(Math.max(0, Math.floor(Number(intOf(leftMs)) / 1_000))),
      grantedTTL: intOf(granted),
      keys: keys ? listOf(owned).map((key) => bytesOf(textIn(key))) : [],
    }
  },

  async leaseLeases(call) {
    const answer = await run(call, LIST, { leases: LEASES })
    const found = listOf(answer.value.value).map((key) => ({ ID: leaseId(textIn(key)) }))
    return { header: headerOf(answer), leases: found }
  },
} satisfies Serving<typeof LeaseDefinition>
