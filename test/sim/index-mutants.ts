import type { Mutant } from './mutants.ts'

const UPKEEP = 'lang/runtime/index-upkeep.ts'
const STEPS = 'node/exec/indexes/index-steps.ts'
const WRITES = 'node/exec/indexes/index-writes.ts'
const COUNTERS = 'lang/indexes/counters.ts'
const READER = 'lang/runtime/index-reader.ts'

/** Deliberate bugs in indexes. Run them with `--mutants index:`. */
export const INDEX_MUTANTS: readonly Mutant[] = [
  mutant(
    'expiry leaves the entries',
    'node/exec/expiry/key-expiry.ts',
    'for (const [hidden, value] of upkeep) layers.put(hidden, { revision, version: 0, value })',
    '',
  ),
  mutant(
    'writes ignore a build',
    UPKEEP,
    'state.writeEntry(entry, null, ',
    "index.state === 'ready' && state.writeEntry(entry, null, ",
  ),
  mutant(
    'the catalog stays cached',
    'node/exec/pending/layers.ts',
    'if (key === CATALOG_KEY) this.#indexes = null',
    '',
  ),
  mutant(
    "a write during a build deletes a duplicate's entry",
    UPKEEP,
    "if (index.state === 'ready' || state.peek(entry) === own) ",
    '',
  ),
  mutant(
    "expiry during a build deletes a duplicate's entry",
    WRITES,
    '!index.definition.isUnique ||',
    "!index.definition.isUnique || index.state === 'building' ||",
  ),
  mutant(
    "a deleted owner's reused value is deleted",
    WRITES,
    '!index.definition.isUnique ||',
    "!index.definition.isUnique || index.state === 'ready' ||",
  ),
  mutant('writes accept duplicates', UPKEEP, 'if (index.definition.isUnique) checkUnique(', 'if (false) checkUnique('),
  mutant(
    'a free value is rejected as a duplicate',
    UPKEEP,
    'if (holder === undefined || holder === key) return',
    `if (holder === undefined && /\\/(a|k[3-9])$/.test(key)) throw new TokenError('duplicate', 'the value is taken', at)
  if (holder === undefined || holder === key) return`,
  ),
  mutant('a build accepts duplicates', STEPS, 'if (holder !== undefined && ', 'if (false && '),
  mutant('a token without read access sees no old value', 'node/exec/pending/layers.ts', ' || isIndexed(key)', ''),
  mutant(
    'a build skips a record',
    STEPS,
    'count += 1\n    bytes += valueBytes(record.value)',
    'count += 1\n    if (count > 2) checked.pop()\n    bytes += 0',
  ),
  mutant(
    'a scan skips the values of a unique index',
    'node/exec/pending/layers.ts',
    'index?.definition.isUnique === false',
    'index !== undefined',
  ),
  mutant(
    'a changed record loses an unchanged field',
    'node/codec/value-writer.ts',
    'base.bytesOf(first, end)',
    'base.bytesOf(first, end - 1)',
  ),
  mutant('a page repeats the last record', 'lang/compile/page.ts', 'found[count - 1]', 'found[0]'),
  mutant(
    'a deferred owner is subtracted twice',
    COUNTERS,
    'const before = rows.read(entry)',
    "const before = rows.read(entry) ?? (value === null && index.state === 'ready' ? 0n : null)",
  ),
  mutant('a writer ignores the recount', COUNTERS, 'isRecounted ? adjust(recount) : recount', 'recount'),
  mutant("a writer ignores the recount's last entry", COUNTERS, 'recount.position) <= 0', 'recount.position) < 0'),
  mutant(
    'a recount repeats an entry',
    'node/exec/indexes/recount.ts',
    'successorKey(first + saved.position)',
    'first + saved.position',
  ),
  mutant('a changed addend is ignored', UPKEEP, ' && value === entryValue(index, key, before)', ''),
  mutant('a step forgets its earlier changes to a counter', WRITES, 'this.#planned.set(key, value)', ''),
  mutant('a removal leaves the counters', 'node/exec/admin/manage-indexes.ts', "after < '$'", 'false'),
  mutant(
    "a count does not wait for an owner's deletion",
    'node/exec/expiry/owner-deletion.ts',
    ' || mayOwnUnder(view, owner, prefix)',
    '',
  ),
  mutant('columns names overdue records', READER, ' || this.#state.isExpired(key)', ''),
  mutant('an offset skips too few entries', READER, 'skipped++ < offset', '++skipped < offset'),
  mutant(
    'a caught abort keeps its entries',
    'lang/runtime/buffered-view.ts',
    'if (this.undoLog === undefined) return',
    'if (this.undoLog === undefined || key.charCodeAt(0) === 0) return',
  ),
  {
    name: 'index: a backup receives the intermediate values of a counter',
    changes: [
      { file: 'node/exec/pending/layers.ts', from: 'replaced.revision !== entry.revision', to: 'true' },
      { file: 'node/watch/decree-changes.ts', from: 'intermediate.has(change)', to: 'false' },
    ],
  },
]

function mutant(name: string, file: string, from: string, to: string): Mutant {
  return { name: `index: ${name}`, changes: [{ file, from, to }] }
}
