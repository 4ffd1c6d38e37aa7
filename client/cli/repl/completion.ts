import { builtins } from '../../../lang/builtins/index.ts'
import { helpWords } from '../../../lang/tools/help.ts'
import { highlight, type Span } from '../../../lang/tools/highlight.ts'
import { completionIn, type SelectedModule } from '../../../lang/tools/selected-module.ts'
import { COMMANDS } from './help.ts'

/** The result of a completion: the candidates, and the text that they replace. */
type Completion = [candidates: string[], replaced: string]

interface Context {
  readonly before: string
  readonly keys: readonly string[]
  readonly module?: SelectedModule | undefined
}

/**
 * Returns tab completions for the end of the line. Offers database keys where a key is expected, and names and keywords
 * elsewhere. `before` contains the program's previous lines, including line breaks. `keys` is the sorted list of known
 * keys.
 */
export function complete(line: string, { before, keys, module }: Context): Completion {
  if (before === '' && line.startsWith('.')) return completeCommand(line, keys, module)
  const text = before + line
  const { from, candidates } = completionIn(module, text, keys)
  return [candidates.map((candidate) => candidate.text), candidates.length === 0 ? '' : text.slice(from)]
}

/** Returns the name of the function being typed or called at the end of the text. */
export function functionAt(text: string): string | undefined {
  const spans = highlight(text)
  const open: (string | undefined)[] = []
  let previous: Span | undefined
  for (const span of spans) {
    const written = text.slice(span.start, span.end)
    if (span.look === 'sign' && '([{'.includes(written)) {
      const name = previous?.look === 'function' ? text.slice(previous.start, previous.end) : undefined
      open.push(written === '(' ? name : undefined)
    } else if (span.look === 'sign' && ')]}'.includes(written)) open.pop()
    previous = span
  }
  const word = /\b\w+$/.exec(text)?.[0]
  return word !== undefined && builtins.has(word) ? word : open.at(-1)
}

function completeCommand(line: string, keys: readonly string[], module: Context['module']): Completion {
  const [, name = '', rest] = /^(\S*)(?:\s+(.*))?$/s.exec(line) ?? []
  const commands = COMMANDS.map(([command]) => command)
  if (rest === undefined) return completeFrom(commands, name)
  if (name === '.help') return completeFrom([...commands, ...helpWords()], rest)
  if (name === '.keys') return completeFrom(keys, rest)
  return name === '.explain' ? complete(rest, { before: ' ', keys, module }) : [[], '']
}

function completeFrom(all: readonly string[], start: string): Completion {
  return [[...new Set(all)].filter((each) => each.startsWith(start)), start]
}
