import { builtins } from '../../../lang/builtins/index.ts'
import { CONSTRUCTS, describeKeyword, signatureOf } from '../../../lang/tools/help.ts'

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
    describeKeyword(word),
  ].flat()
  return lines.length > 0 ? lines.join('\n') : `${word} is not a keyword or function; .help lists them`
}

function table(rows: readonly (readonly [string, string])[]): string {
  const width = Math.max(...rows.map(([name]) => name.length)) + 2
  return rows.map(([name, meaning]) => name.padEnd(width) + meaning).join('\n')
}

function indented(text: string): string {
  return text.replace(/^/gm, '  ')
}

/** Splits text into lines at spaces. The limit of 76 characters leaves room for indentation on a narrow terminal. */
const LINE = /(.{1,76})( |$)/g
