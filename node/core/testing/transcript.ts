import { RULES } from '../rules.ts'
import { Commands } from './commands.ts'

/** The result of replaying a scenario: its updated transcript, and the kinds of events that occurred. */
export interface ReplayResult {
  readonly text: string
  /** The kinds of events that occurred, such as `message promise`, `write merge`, `notice leading` or `event tick`. */
  readonly seen: ReadonlySet<string>
}

/**
 * Replays a scenario and returns its text with the output regenerated. Lines that begin with `> ` are commands, and the
 * indented lines below them are their output. All other lines are prose.
 *
 * If the text is not a valid scenario, throws an Error that includes the file name and line number.
 *
 * @param rules the protocol's safety rules. A test can pass a faulty rule to check that the output reveals the fault.
 */
export function replayScenario(text: string, file: string, rules = RULES): ReplayResult {
  const commands = new Commands(rules)
  const lines: string[] = []
  let isOutput = false
  for (const [index, line] of text.split('\n').entries()) {
    const at = `${file}:${index + 1}`
    if (index === 0 && !/^# \S/.test(line)) throw new Error(`${at}: a transcript must begin with "# " and its title`)
    if (line.startsWith('> ')) {
      isOutput = true
      lines.push(line)
      try {
        for (const outcome of commands.run(line.slice(2))) lines.push(`    ${outcome}`)
      } catch (error) {
        throw new Error(`${at}: ${error instanceof Error ? error.message : String(error)}`, { cause: error })
      }
    } else if (line.startsWith(' ')) {
      if (!isOutput) throw new Error(`${at}: an indented line must follow a command`)
    } else {
      isOutput = false
      lines.push(line)
    }
  }
  return { text: lines.join('\n'), seen: commands.seen }
}
