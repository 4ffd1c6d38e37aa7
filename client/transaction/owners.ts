import { inBatches } from '../program/batches.ts'
import { listOf, programOf, type Request, unexpectedResponse } from '../program/requests.ts'
import { encodeValue } from '../value.ts'
import { asInt, asString } from '../wire/parts.ts'

/** The owner of a stored key. */
export interface Ownership {
  /**
   * The revision of the key's last write, or 0 if the key does not exist. Changing the owner always changes this
   * revision.
   */
  readonly revision: bigint
  readonly owner: string | undefined
}

const OWNERS = `
found = [];
for key in $keys {
  stored = entry(key) ?? {revision: 0};
  found = append(found, [stored.revision, stored.owner]);
}
return found;
`

/** Returns the owner of each key, in the same order as `keys`. */
export async function readOwners(request: Request, keys: readonly string[]): Promise<readonly Ownership[]> {
  // Looking up a key's owner also reads the key's value, so a batch with large values can exceed the cost limit.
  const responses = await inBatches(keys, (part) => request(programOf(OWNERS, { keys: encodeValue(part, 'keys') })))
  const pairs = responses.flatMap((response) => listOf(response.value.value))
  return pairs.map((pair) => {
    const [first, owner] = listOf(pair)
    const revision = asInt(first)
    if (revision === undefined) throw unexpectedResponse('a read')
    return { revision, owner: asString(owner) }
  })
}
