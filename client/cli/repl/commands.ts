import { nearestName } from '../../../lang/diagnostics/suggestion.ts'
import { COMMANDS } from './help.ts'

export interface ReplCommand {
  /** One of `COMMANDS`, or the unknown command that was typed. */
  readonly name: string
  readonly rest: string
}

/**
 * Parses the first input line as a REPL command. Returns undefined if the line is part of a program.
 *
 * The command's leading dot is optional, because new users tend to type `help` or `quit`. If the word is followed by an
 * assignment, as in `help = 1`, the line is treated as a program.
 */
export function parseReplCommand(line: string): ReplCommand | undefined {
  const [, first = '', rest = ''] = /^(\S+)\s*(.*)$/s.exec(line.trim()) ?? []
  const word = first.replace(/(?:\(\))?;?$/, '')
  const bare = word.replace(/^\./, '').toLowerCase()
  const name = `.${ALIASES.get(bare) ?? bare}`
  if (NAMES.includes(name) && (word.startsWith('.') || !/^[-+]?=/.test(rest))) return { name, rest }
  return word.startsWith('.') ? { name: word, rest } : undefined
}

export function unknownCommand(name: string): string {
  const meant = nearestName(name, NAMES)
  return `${name} is not a command; ${meant === undefined ? '.help lists them' : `did you mean ${meant}?`}`
}

const NAMES: readonly string[] = COMMANDS.map(([name]) => name)

/** Aliases for REPL commands, borrowed from other tools. */
const ALIASES: ReadonlyMap<string, string> = new Map([
  ['exit', 'quit'],
  ['\\q', 'quit'],
  ['?', 'help'],
  ['\\?', 'help'],
])
