import { createHash } from 'node:crypto'
import { appendFileSync, closeSync, fdatasyncSync, fsyncSync, openSync, readFileSync, renameSync } from 'node:fs'
import { dirname } from 'node:path'
import { createStorage, type OpenBackend, type Pair, type Storage, StoreError } from 'decree/extend'

export function fileStorage(path: string): Storage {
  return createStorage({ name: `the file ${path}`, open: async () => openFile(path) })
}

function openFile(path: string): OpenBackend {
  const latest = new Map<string, Pair>()
  const lines = readFileSync(path, { encoding: 'utf8', flag: 'a+' }).split('\n')
  for (const [index, line] of lines.entries()) {
    const pairs = decode(line)
    // A crash can truncate the last line. It is safe to ignore, because that write was never acknowledged.
    if (pairs === null && index < lines.length - 1) {
      throw new StoreError('corrupt', `${path} is damaged in line ${index + 1}.`)
    }
    for (const pair of pairs ?? []) latest.set(pair.key, pair)
  }

  // Compact the file by rewriting it without replaced and deleted pairs.
  const file = openSync(`${path}.new`, 'w')
  const pairs = [...latest.values()].filter(({ value }) => value !== null)
  for (const pair of pairs) appendFileSync(file, encode([pair]))
  fsyncSync(file)
  renameSync(`${path}.new`, path)
  const directory = openSync(dirname(path), 'r')
  fsyncSync(directory)
  closeSync(directory)

  return {
    pairs,
    write: async (pairs) => {
      appendFileSync(file, encode(pairs))
      fdatasyncSync(file)
    },
    close: async () => closeSync(file),
  }
}

function encode(pairs: readonly Pair[]): string {
  const json = JSON.stringify(pairs.map(({ key, value }) => [key, value && Buffer.from(value).toString('base64')]))
  return `${sumOf(json)}${json}\n`
}

function decode(line: string): readonly Pair[] | null {
  const json = line.slice(64)
  if (sumOf(json) !== line.slice(0, 64)) return null
  const pairs = JSON.parse(json) as readonly (readonly [string, string | null])[]
  return pairs.map(([key, value]) => ({ key, value: value === null ? null : Buffer.from(value, 'base64') }))
}

function sumOf(text: string): string {
  return createHash('sha256').update(text).digest('hex')
}
