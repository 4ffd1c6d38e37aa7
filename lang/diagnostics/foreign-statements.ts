import { all } from '../parse/words.ts'

/** Advice on words that begin statements in other languages, in lower case. */
export function adviceOnStatement(word: string): string | undefined {
  return STATEMENTS.get(word.toLowerCase())
}

/** Advice on a statement of another language with one of these words behind it, in lower case. */
export function adviceOnClause(word: string, isBehind: (clause: string) => boolean): string | undefined {
  if (word === 'set' && isBehind('nx')) return CREATE
  if (word === 'set' && (isBehind('ex') || isBehind('px'))) return EXPIRE
  if (word === 'select' && isBehind('where')) return FILTER
  return undefined
}

/** Advice on a word that begins an expression in other languages. */
export function adviceOnWord(word: string): string | undefined {
  return EXPRESSIONS.get(word.toLowerCase())
}

/** Whether the word writes a value back in another language, whatever follows it. */
export function isReturning(word: string): boolean {
  return adviceOnStatement(word) === RETURN
}

export const LOOP = 'a loop is written as for x in list { ... }, or for key, value in scan prefix { ... }'
export const COUNTING = 'a loop over numbers is written as for i in range(n) { ... }'
export const FUNCTION = 'there are no functions but the built-in ones; to go over a list, write for x in list { ... }'
export const CREATE = 'write if !exists key { put key value ttl 60s; }'
export const FILTER = 'write for key, x in scan prefix { if condition { ... } }'
export const READ = 'an expression is no statement: to give a value back, write return ...'
const DECLARATION = 'a variable is not declared: write x = ...'
const PUT = 'write put key value; the value can be computed, as in put "n" get "n" + 1;'
const COUNT = 'write put key get key + 1; and ttl keep behind the 1 if the key expires'
const TRANSACTION = 'every program is one transaction: it needs no words for that'
const ABORT = 'to end the program without an effect, write abort ...'
const RETURN = 'to give a value back, write return ...'
const EXPIRE = 'write put key value ttl 60s; with s, m, h or d behind the number'
const SELECT = 'write return get key; or for all keys with a prefix, return scan prefix;'
const FIELD = 'write put key set(get key ?? {}, field, value);'
const ELEMENT = 'write put key append(get key ?? [], value);'
const WAIT = 'nothing is waited for: leave the word out'
const CHOICE = 'write if x == 1 { ... } else if x == 2 { ... } else { ... }'

const STATEMENTS: ReadonlyMap<string, string> = new Map([
  ...all(DECLARATION, ['let', 'const', 'var', 'local', 'int', 'float', 'string']),
  ...all(PUT, ['set', 'insert', 'update', 'upsert', 'write', 'store', 'mset']),
  ...all(COUNT, ['incr', 'incrby', 'decr', 'decrby', 'increment']),
  ...all(SELECT, ['select', 'read', 'fetch', 'mget']),
  ...all('write return scan prefix;', ['keys']),
  ...all('write delete key;', ['del', 'remove', 'drop', 'unset', 'unlink']),
  ...all(EXPIRE, ['expire', 'pexpire', 'setex', 'psetex', 'touch']),
  ...all('write put key get key; without ttl', ['persist']),
  ...all(FIELD, ['hset', 'hmset', 'zadd', 'hsetnx']),
  ...all('write put key set(get key ?? {}, field, (get key ?? {})[field] + 1);', ['hincrby', 'zincrby']),
  ...all('write put key unset(get key, field);', ['hdel', 'zrem']),
  ...all('write return (get key).field;', ['hget', 'hgetall', 'zscore']),
  ...all(ELEMENT, ['rpush', 'lpush', 'sadd', 'append']),
  ...all('write x = get key; put key slice(x, 1); return x[0];', ['lpop', 'rpop', 'pop']),
  ...all('write if !exists key { put key value; }', ['setnx']),
  ...all('write old = get key; put key value; return old;', ['getset']),
  ...all('write return expires key - now();', ['ttl', 'pttl']),
  ...all(READ, ['expires']),
  ...all(TRANSACTION, ['begin', 'start', 'commit', 'end', 'transaction', 'multi', 'exec', 'watch']),
  ...all(ABORT, ['rollback', 'throw', 'raise', 'fail', 'exit', 'discard']),
  ...all('write if !(condition) { abort ...; }', ['assert', 'require']),
  ...all(LOOP, ['while', 'do', 'loop', 'repeat', 'foreach']),
  ...all(CHOICE, ['switch', 'case', 'match', 'when']),
  ...all('put what follows into an if { ... }', ['continue', 'next']),
  ...all('an empty block is written { }', ['pass']),
  ...all(WAIT, ['await', 'async', 'try']),
  ...all(FUNCTION, ['function', 'def', 'fn', 'func', 'class']),
  ...all('write else if', ['elif', 'elseif', 'elsif']),
  ...all(RETURN, ['print', 'echo', 'console', 'log', 'yield']),
])

const EXPRESSIONS: ReadonlyMap<string, string> = new Map([
  ...all(CHOICE, ['case', 'switch', 'match']),
  ...all(FUNCTION, ['lambda', 'function', 'fn']),
  ...all(WAIT, ['await']),
  ...all('write len(scan prefix) to count entries, or get key to read one', ['select']),
])
