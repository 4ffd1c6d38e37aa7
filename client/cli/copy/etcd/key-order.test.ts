import { expect, it } from 'vitest'
import { compareKeys } from '../../../../lang/value-operations.ts'
import type { BackupEntry } from '../../../../proto/gen/decree/v1/store.ts'
import { isPlain, keyOf } from '../../../frontends/etcd/keys.ts'
import { inKeyOrder } from './key-order.ts'

const entryOf = (key: string) => ({ key }) as BackupEntry

/** The bytes used to build test keys: NUL, ASCII characters, the two UTF-8 bytes of `é`, and an invalid UTF-8 byte. */
const BYTES = [0, 0x2f, 0x61, 0xa9, 0xc3, 0xff]

it("sorts arbitrary binary keys into Decree's key order", async () => {
  let longest: readonly Buffer[] = [Buffer.alloc(0)]
  const keys: Buffer[] = []
  for (let length = 1; length <= 4; length += 1) {
    longest = longest.flatMap((key) => BYTES.map((byte) => Buffer.concat([key, Buffer.of(byte)])))
    keys.push(...longest)
  }
  keys.sort(Buffer.compare)
  const pages = async function* () {
    for (let from = 0; from < keys.length; from += 100) {
      yield keys.slice(from, from + 100).map((key) => ({ entry: entryOf(keyOf(key)), isPlain: isPlain(key) }))
    }
  }
  const others = ['b', 'a/b', 'aa0']
  const ordered: string[] = []
  for await (const entries of inKeyOrder(others.map(entryOf), pages())) ordered.push(...entries.map(({ key }) => key))
  expect(ordered).toEqual([...keys.map(keyOf), ...others].sort(compareKeys))
})
