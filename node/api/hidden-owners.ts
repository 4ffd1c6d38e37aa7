import type { Guard } from '../../lang/index.ts'
import { HIDDEN_OWNER } from '../../lang/keys.ts'
import { KeyChangeTag, WatchBatchTag, WatchResponseTag } from '../../proto/gen/decree/v1/store.tags.ts'
import { WatchResponse } from '../../proto/gen/decree/v1/store.ts'
import { WireReader } from '../../proto/wire/reader.ts'

/** The protobuf tags along the path `WatchResponse.batches[].changes[].previous`, indexed by nesting depth. */
const PATH = [WatchResponseTag.batches, WatchBatchTag.changes, KeyChangeTag.previous]
const CHANGE_DEPTH = 2

/**
 * Redacts an encoded `WatchResponse`. If the watcher is not allowed to read a changed key's owner, the owner's name is
 * replaced by `HIDDEN_OWNER`.
 *
 * We cannot redact before encoding, because all watchers share the encoded batches. The response is decoded only if
 * there is something to redact.
 */
export function withoutHiddenOwners(response: Uint8Array, guard: Pick<Guard, 'mayRead'>): Uint8Array {
  if (!hasHiddenOwner(new WireReader(response), response.length, 0, guard)) return response
  const decoded = WatchResponse.decode(response)
  for (const change of decoded.batches.flatMap(({ changes }) => changes)) {
    for (const entry of [change, change.previous ?? change]) {
      if (entry.owner !== '' && !guard.mayRead(entry.owner)) entry.owner = HIDDEN_OWNER
    }
  }
  return WatchResponse.encode(decoded).finish()
}

function hasHiddenOwner(reader: WireReader, end: number, depth: number, guard: Pick<Guard, 'mayRead'>): boolean {
  while (reader.pos < end) {
    const tag = reader.uint32()
    if (depth >= CHANGE_DEPTH && tag === KeyChangeTag.owner) {
      if (!guard.mayRead(reader.string())) return true
    } else if (tag !== PATH[depth]) reader.skipUnknownField(tag, end)
    else if (hasHiddenOwner(reader, reader.partEnd(end), depth + 1, guard)) return true
  }
  return false
}
