import { builtins } from '../../../lang/builtins/index.ts'

export const COMMANDS = [
  ['.help', '[word]', 'shows this help, or help for a keyword or function'],
  ['.status', '[verbose]', 'shows the nodes of the cluster'],
  ['.edit', '', 'opens the current or previous program in $EDITOR'],
  ['.explain', '[program]', 'shows the reads, writes and cost of this program or the next one'],
  ['.param', '[name value]', 'sets $name for the programs that follow; a value is JSON, or else text'],
  ['.use', '[module]', "lets programs use a module's types, keys and indexes; .use alone stops"],
  ['.call', 'name [a=1 …]', 'calls a stored program, such as bank.transfer from=ann to=ben cents=30'],
  ['.keys', '[prefix]', 'lists the first 100 keys and adds them to Tab completion'],
  ['.time', '', 'turns timing of programs on or off'],
  ['.kill', 'node', 'kills node 1, 2 or 3 of npm start, as a crash would'],
  ['.start', 'node', 'starts that node again'],
  ['.quit', '', 'exits, like Ctrl-D'],
] as const

/** The statements and key expressions of the language, with their descriptions. */
const CONSTRUCTS: readonly (readonly [form: string, meaning: string])[] = [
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
  ['call name.name', 'runs a program of a deployed module'],
]

const OPERATORS = '?:  ??  ||  &&  == != < <= > >= in  + -  * / %  ! -  a[i] a.b a?.b'

export function help(): string {
  return `Type a program, on as many lines as you like; an empty line sends it. For example:

  put "a" "AAA";
  get "a";

On a terminal, Enter evaluates an expression immediately, such as get "a" or scan "user/".

${table(COMMANDS.map(([name, takes, meaning]) => [`${name} ${takes}`.trimEnd(), meaning]))}

Ctrl-C discards the input, or stops waiting for a response.
The arrow keys move through the lines of a program, and then through the history.
Ctrl-R searches the history. Tab completes. Alt-Enter sends the program from any line.

Statements and keys:
${indented(table(CONSTRUCTS))}

A key is a string, a name, a $parameter, a call such as key("a", 1), or anything in parentheses.
Operators, low to high priority: ${OPERATORS}
Values: null, true, false, 1, 1.5, "text", $"{n} items", [1, 2], {a: 1}; // and /* */ are comments.

Functions:
${indented([...builtins.keys()].sort().join(' ').replace(LINE, '$1\n').trimEnd())}`
}

/** Returns the help text for a function, command or keyword, or a message that no help is available. */
export function helpOn(word: string): string {
  const lines = [
    signatureOf(word.replace(/\(.*$/, '')) ?? [],
    COMMANDS.filter(([name]) => name === word || name === `.${word}`).map(
      ([name, takes, meaning]) => `${`${name} ${takes}`.trimEnd()}: ${meaning}`,
    ),
    CONSTRUCTS.filter(([form]) => wordsOf(form).includes(word)).map((construct) => construct.join(': ')),
  ].flat()
  return lines.length > 0 ? lines.join('\n') : `${word} is not a keyword or function; .help lists them`
}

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

function table(rows: readonly (readonly [string, string])[]): string {
  const width = Math.max(...rows.map(([name]) => name.length)) + 2
  return rows.map(([name, meaning]) => name.padEnd(width) + meaning).join('\n')
}

function indented(text: string): string {
  return text.replace(/^/gm, '  ')
}

/** Splits text into lines at spaces. The limit of 76 characters leaves room for indentation on a narrow terminal. */
const LINE = /(.{1,76})( |$)/g
