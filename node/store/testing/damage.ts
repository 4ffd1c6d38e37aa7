import { open } from 'lmdb'

const BINARY = { encoding: 'binary', keyEncoding: 'binary', overlappingSync: false } as const

/**
 * Garbles or removes a key's row in the data file of a closed store.
 *
 * Use this only after an unclean shutdown. A clean shutdown saves a digest of the file, so the next startup would
 * notice the damage and reject the whole file.
 */
export async function damageEntry(directory: string, key: string, how: 'garble' | 'remove'): Promise<void> {
  const root = open<Uint8Array, Uint8Array>({ path: directory, noSubdir: false, maxDbs: 10, ...BINARY })
  const entries = root.openDB<Uint8Array, Uint8Array>('entries', BINARY)
  const name = Buffer.from(key)
  if (entries.get(name) === undefined) throw new Error(`the data file in ${directory} has no ${JSON.stringify(key)}`)
  await (how === 'garble' ? entries.put(name, Buffer.alloc(20, 0xff)) : entries.remove(name))
  await root.close()
}
