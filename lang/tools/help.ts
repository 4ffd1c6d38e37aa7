import { builtins } from '../builtins/index.ts'

/** The statements and key expressions of the language, with their descriptions. */
export const CONSTRUCTS: readonly (readonly [form: string, meaning: string])[] = [
  ['get key;', 'reads a key (null if absent); also an expression'],
  ['put key value;', 'sets the value of a key; null deletes it'],
  ['put key value ttl time;', 'expires after a time such as 7d; ttl keep preserves the expiry'],
  ['delete key;', 'deletes the key if it exists'],
  ['name = value;', 'assigns to a variable, or a part such as name.a[0]; also += -='],
  ['if condition { … } else { … }', 'also else if; the condition must be a bool'],
  ['for name in list { … }', 'a list, or the keys of a map; for k, v in … takes pairs'],
  ['break;', 'exits the innermost loop'],
  ['continue;', 'skips to the next iteration of the loop'],
  ['return value;', 'commits the writes and returns a value'],
  ['abort value;', 'ends the program; nothing is written'],
  ['try { … } catch name { … }', 'if the first block aborts, undoes it and runs the second'],
  ['[value for x in list if …]', 'maps and filters a list, a map or a scan'],
  ['x in list', 'whether a list, a map or a string contains x'],
  ['exists key', 'whether the key exists'],
  ['version key', 'number of puts since the key was created; null if absent'],
  ['revision key', 'the transaction that wrote it last; 0 if absent'],
  ['expires key', 'when it expires, in ms since 1970; null if absent or never'],
  ['scan prefix', '[key, value] of all keys with the prefix'],
  ['scan … from x to y', 'only keys whose suffix is at least x and less than y'],
  ['scan … after key limit n', 'only keys after the given key; at most n entries'],
  ['scan … reverse', 'in descending key order'],
  ['module name;', 'begins a module of typed programs'],
  ['export program name(…) { … }', 'declares a program of a module; without export, a helper'],
  ['const name = value;', 'declares a constant of a module'],
  ['call name.name', 'runs a program of a deployed module'],
]

/** Returns a line for each construct that contains the keyword. */
export function describeKeyword(word: string): readonly string[] {
  return CONSTRUCTS.filter(([form]) => wordsOf(form).includes(word)).map((construct) => construct.join(': '))
}

/** Returns the keywords and functions that have a description. */
export function helpWords(): readonly string[] {
  const words = CONSTRUCTS.flatMap(([form]) => wordsOf(form))
  return [...new Set([...words, ...builtins.keys()])]
}

/**
 * Returns a built-in function's signature and description, as in `slice(x, from, to?): …`. Returns undefined if no
 * built-in function has this name.
 */
export function signatureOf(name: string): string | undefined {
  const builtin = builtins.get(name)
  return builtin === undefined ? undefined : `${builtin.signature}: ${builtin.summary}`
}

function wordsOf(form: string): readonly string[] {
  return (form.match(/[a-z]+/g) ?? []).filter((word) => !PLACEHOLDERS.has(word))
}

/** The words in `CONSTRUCTS` that are placeholders rather than keywords. */
const PLACEHOLDERS: ReadonlySet<string> = new Set([
  ...['key', 'value', 'name', 'part', 'condition', 'list', 'prefix', 'n', 'time', 'x', 'y'],
])
