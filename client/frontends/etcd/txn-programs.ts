import { HIDDEN_OWNER } from '../../../lang/keys.ts'
import { fixed } from './fixed-programs.ts'
import { LEASE_KEY_PREFIX } from './keys.ts'

// Every etcd transaction runs as one of a few fixed programs, so the cluster compiles each program only once.
// txn-plan.ts describes their parameters.
//
// The programs return `[taken, results]`. `taken` has a boolean for each branch. `results` has an element for each
// operation that ran: the number of matching keys, followed by a list of `[key, entry]` pairs.

/**
 * The abort codes used by the programs in this file. If a program cannot read at a requested revision, it aborts with
 * the index of the read operation instead of one of these codes.
 */
export const ABORTS = { key: 'key', lease: 'lease', rights: 'rights', large: 'large' } as const

/** A scan expression that takes its prefix and bounds from the variable `s`. */
const SCAN = 'scan (s[0]) from (s[1]) to (s[2])'

/**
 * A program fragment that sets `v` to the property being compared. `e` is the key's entry, or an empty map if the key
 * does not exist.
 *
 * If the stored value is a number or a map, comparing it raises a type error. The caller then retries with the
 * `$comparesAnyType` flag, which converts the value to text first. The flag is off by default because the conversion
 * fails on large values.
 */
const PROPERTY = `
  if c.property == "revision" { v = e.revision ?? 0; }
  else if c.property == "version" { v = (e.version ?? -1) + 1; }
  else if c.property == "created" { v = 0; if len(e) > 0 { v = e.created ?? 1; } }
  else if c.property == "value" {
    if len(e) == 0 { holds = false; break; }
    v = e.value;
    if $comparesAnyType {
      t = text(v);
      if !starts(t, "\\"") && !starts(t, "{\\"$bytes\\"") { v = t; }
    }
    if slice(v, 0, 0) == [] { v = text(v); }
    if slice(v, 0, 0) == "" { v = bytes(v); }
  }
  else if c.property == "lease" {
    if e.owner == ${JSON.stringify(HIDDEN_OWNER)} { abort "${ABORTS.rights}"; }
    v = "0000000000000000";
    if starts(e.owner ?? "", "${LEASE_KEY_PREFIX}") { v = slice(e.owner, ${LEASE_KEY_PREFIX.length}); }
    if v < "8" { v = "p" + v; }
  }
  else { v = 0; }`

/**
 * A program fragment that evaluates the comparisons and records which branches are taken. As in etcd, all comparisons,
 * even nested ones, see the state before the transaction.
 */
const COMPARE = `
taken = [true];
for condition in $conditions {
  holds = taken[condition.branch];
  for c in condition.comparisons {
    if !holds { break; }
    names = [];
    for s in c.scans ?? [] { for k, v in ${SCAN} { names += [k]; } }
    if names == [] { names = [c.key]; }
    for k in names {
      e = {};
      if k != null { e = entry(k) ?? {}; }
      ${PROPERTY}
      if c.sign == "=" { holds = v == c.with; }
      else if c.sign == "!" { holds = v != c.with; }
      else if c.sign == "<" { holds = v < c.with; }
      else if c.sign == ">" { holds = v > c.with; }
      if !holds { break; }
    }
  }
  taken += [holds, taken[condition.branch] && !holds];
}`

/** A program fragment that appends the key `k` and its entry to `found`. The key must exist. */
const INLINE = 'found += [[k, entry(k)]];'

/**
 * Like `INLINE`, but returns the value in the response's `reads` field. Used for values that are too deeply nested to
 * return inline.
 *
 * Values written by this transaction are still returned inline, because `reads` reflects the state before the
 * transaction. This is safe because etcd clients never write nested values.
 */
const BY_READS = 'e = entry(k); if !contains(replaced, k) { get k; e.value = null; } found += [[k, e]];'

/**
 * Builds the program fragment that reads the entries for the operation `o`.
 *
 * Decree and etcd may sort non-ASCII keys differently. The program therefore returns every non-ASCII key in the range,
 * and applies `o.limit` only to ASCII keys. The caller must sort and truncate the result.
 */
const read = (addEntry: string) => `
  k = o.key;
  if o.reads ?? false { if exists k { count = 1; if o.limit > 0 { ${addEntry} } } }
  ordered = 0;
  for s in o.scans ?? [] {
    if o.scanMax == null { rows = ${SCAN}; }
    else {
      rows = ${SCAN} limit o.scanMax;
      if o.scanMax > 0 && len(rows) == o.scanMax { abort "${ABORTS.large}"; }
    }
    count += len(rows);
    if o.limit > 0 {
      for k, v in rows {
        if len(k) < len(bytes(k)) { ${addEntry} }
        else if ordered < o.limit { ordered += 1; ${addEntry} }
      }
    }
  }`

const WRITE = `
  if o.does == "put" {
    if o.keepsValue || o.keepsLease { if count == 0 { abort "${ABORTS.key}"; } }
    if o.lease != null && !exists (o.lease) { abort "${ABORTS.lease}"; }
    v = o.value;
    if o.keepsValue { v = entry(k).value; } else { replaced += [k]; }
    if o.keepsLease { put k v ttl keep; } else { put k v ttl o.lease; }
    if o.mustRemain { remaining += [k]; }
  }
  else if o.does == "delete" {
    if o.key != null { delete k; }
    for s in o.scans ?? [] { delete ${SCAN}; }
  }`

/**
 * Builds a complete transaction program. `operation` is the body of the loop over the transaction's operations.
 *
 * If both a range read and a put fail, etcd reports the put's error. To match this behaviour, a failed range read
 * aborts the program only after all operations have run.
 */
const textOf = (operation: string) => `${COMPARE}
results = [];
replaced = [];
remaining = [];
failing = null;
for o in $operations {
  if taken[o.branch] {
    count = 0;
    found = [];
    failing = failing ?? o.failing;
    ${operation}
    results += [[count, found]];
  }
}
if failing != null { abort failing; }
for k in remaining { if !exists k { abort "${ABORTS.large}"; } }
return [taken, results];`

const textsOf = (write: string) => ({
  inline: fixed(textOf(read(INLINE) + write)),
  byReads: fixed(textOf(read(BY_READS) + write)),
})

/**
 * The transaction programs. `reading` is cheaper than `writing`, because a read-only program needs neither a session
 * nor a Paxos decree.
 *
 * Each has a normal variant, `inline`, and a more expensive one for deeply nested values, `byReads` (see `BY_READS`).
 */
export const PROGRAMS = { reading: textsOf(''), writing: textsOf(WRITE) } as const
