import type { Json } from '../json.ts'

/** What a program may read, write and depend on. This is a conservative estimate based on the program's text. */
export interface Reach {
  /** The keys that the program can access, or null if it can access any key. */
  readonly keys: ReadonlySet<string> | null
  /**
   * Whether `get` is the program's only read operation. If so, the response lists every value that the program read.
   */
  readonly usesOnlyGet: boolean
  /** Whether the program uses the time or a random number. Replaying such a program may produce a different result. */
  readonly isRandom: boolean
  /** Whether the program asks for a key's revision. A replay cannot always reproduce revision numbers. */
  readonly asksRevision: boolean
}

/**
 * Determines what a program can access by scanning its tokens, without parsing it. The token after `get`, `put` or a
 * similar keyword is taken to be a key. If the program computes a key, we assume that it can access every key.
 */
export function reachOf(text: string, parameters: Readonly<Record<string, Json>>): Reach {
  const words = (text.match(TOKENS) ?? []).filter((word) => !GAP.test(word))
  const keys = new Set<string>()
  let isAnywhere = false
  let usesOnlyGet = true
  let isRandom = false
  let asksRevision = false
  for (const [index, word] of words.entries()) {
    const next = words[index + 1] ?? ''
    if (words[index - 1] === '.') continue
    if (((word === 'now' || word === 'uuid') && next === '(') || word === 'expires') isRandom = true
    if (UNREPORTED_READS.has(word)) usesOnlyGet = false
    if (word === 'scan') isAnywhere = true
    if (word === 'revision') asksRevision = true
    if (!KEYED.has(word)) continue
    const key = keyOf(next, parameters)
    if (key === undefined) isAnywhere = true
    else keys.add(key)
  }
  return { keys: isAnywhere ? null : keys, usesOnlyGet, isRandom, asksRevision }
}

export function mayAccess({ keys }: Reach, key: string): boolean {
  return keys === null || keys.has(key)
}

function keyOf(word: string, parameters: Readonly<Record<string, Json>>): string | undefined {
  if (word.startsWith('"')) {
    try {
      // Escape raw line breaks and tabs first. They are allowed in Decree strings, but not in JSON strings.
      return String(JSON.parse(word.replace(/[\n\r\t]/g, (character) => CONTROLS[character] ?? character)))
    } catch {
      return undefined
    }
  }
  if (!word.startsWith('$') || !Object.hasOwn(parameters, word.slice(1))) return undefined
  const key = parameters[word.slice(1)]
  return typeof key === 'string' ? key : undefined
}

const TOKENS = /"(?:[^"\\]|\\.)*"|\$?[A-Za-z_][A-Za-z0-9_]*|(?:\/\/[^\n]*|\/\*[\s\S]*?\*\/|\s)+|[\s\S]/g

/** White space and comments. */
const GAP = /^(?:\s|\/\/|\/\*)/

const KEYED: ReadonlySet<string> = new Set(['get', 'put', 'delete', 'exists', 'version', 'revision', 'expires'])

/** The read operations whose results are not listed in a response. Only the results of `get` are listed. */
const UNREPORTED_READS: ReadonlySet<string> = new Set(['exists', 'version', 'revision', 'expires', 'scan'])

const CONTROLS: Readonly<Record<string, string>> = { '\n': '\\n', '\r': '\\r', '\t': '\\t' }
