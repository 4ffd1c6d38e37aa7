import { parseBody } from '../client/frontends/http/json-body.ts'
import { formatValue } from '../client/json/value.ts'
import { decodeValue, encodeValue } from '../client/value.ts'
import { machineLine } from '../test/harness/page.ts'
import { spreadOf } from '../test/harness/statistics.ts'

const ROUNDS = 21
const ROUND_MS = 20
const BATCH = 5

const list = <T>(length: number, make: (index: number) => T): T[] => Array.from({ length }, (_, index) => make(index))
const rows = (length: number, more: (index: number) => object = () => ({})) => ({
  n: 0,
  rows: list(length, (index) => ({ id: index, name: `item ${index}`, price: index * 3, ok: true, ...more(index) })),
})

const DOCUMENTS: Readonly<Record<string, unknown>> = {
  '50 rows': rows(50),
  '500 rows': rows(500),
  '500 rows with floats': rows(500, (index) => ({ price: (index * 37 + 0.5) / 100 })),
  '500 rows, non-ASCII': rows(500, (index) => ({ name: `Größe 商品 ${index}` })),
  '100 rows with long text': rows(100, (index) => ({ name: `The text of item ${index}. `.repeat(12) })),
  'map of 2,000 keys': Object.fromEntries(list(2_000, (index) => [`user-${(index * 7_919) % 10_007}`, index])),
}

/**
 * `npm run bench -- codec`: compares the library's value codec, and the JSON conversion of the HTTP API, with
 * `JSON.stringify` and `JSON.parse`. Both sides of a comparison run in alternation and are measured in CPU time, so that
 * other work on the machine has little influence.
 */
export function benchCodec(): string {
  const lines = Object.entries(DOCUMENTS).map(([name, original]) => {
    const text = JSON.stringify(original)
    const document: unknown = JSON.parse(text)
    const body = Buffer.from(text)
    const wire = encodeValue(document, 'the document')
    const stringify = () => JSON.stringify(document)
    const parse = () => JSON.parse(text)
    return lineOf(name, [
      compare(() => encodeValue(document, 'the document'), stringify),
      compare(() => decodeValue(wire), parse),
      compare(() => encodeValue(parseBody(body, 0), 'the body'), parse),
      compare(() => formatValue(wire, 'compact'), stringify),
    ])
  })
  return [
    machineLine(),
    'CPU time of one conversion, and its ratio to JSON.stringify or JSON.parse; medians of rounds',
    '',
    lineOf('', ['encode', 'decode', 'HTTP body to wire', 'wire to JSON']),
    lineOf('', ['/ stringify', '/ parse', '/ parse', '/ stringify']),
    ...lines,
  ].join('\n')
}

function compare(ours: () => unknown, native: () => unknown): string {
  // The first round is a warm-up.
  const rounds = list(1 + ROUNDS, () => ({ oursUs: measureUs(ours), nativeUs: measureUs(native) })).slice(1)
  const time = spreadOf(rounds.map(({ oursUs }) => oursUs))?.median ?? 0
  const ratio = spreadOf(rounds.map(({ oursUs, nativeUs }) => oursUs / nativeUs))?.median ?? 0
  return `${time.toFixed(0)} µs  ${ratio.toFixed(2)}×`
}

function measureUs(perform: () => unknown): number {
  const before = process.cpuUsage()
  let calls = 0
  for (const endMs = performance.now() + ROUND_MS; performance.now() < endMs; ) {
    for (const batchEnd = calls + BATCH; calls < batchEnd; calls++) perform()
  }
  const { user, system } = process.cpuUsage(before)
  return (user + system) / calls
}

function lineOf(name: string, cells: readonly string[]): string {
  return name.padEnd(24) + cells.map((cell) => cell.padStart(19)).join('')
}
