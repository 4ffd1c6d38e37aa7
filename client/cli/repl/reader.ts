import { createInterface, type Interface } from 'node:readline'
import type { Readable, Writable } from 'node:stream'
import { parseReplCommand, type ReplCommand } from './commands.ts'
import { findUnclosedConstruct } from './open.ts'

export const PROMPT = '> '
export const CONTINUATION = '. '

/** One complete REPL input, which may span several lines. */
export type ReplInput =
  | { readonly program: string }
  | { readonly expression: string }
  | { readonly command: ReplCommand }

export interface Reader {
  /** Prompts for the next program, expression or command. Resolves with undefined at the end of the input. */
  next(): Promise<ReplInput | undefined>
  /** Signals the end of the input, which unblocks any pending call to `next`. */
  end(): void
  close(): void
}

/**
 * Returns the input if it is ready to run, or undefined if more lines are needed. A program ends at an empty line
 * outside any bracket, string or comment. On a terminal, a bare expression such as `get "a"` runs without the empty
 * line.
 */
export async function completedInput(text: string, isTerminal: boolean): Promise<ReplInput | undefined> {
  // Import the parser only when it is needed, because a static import would slow down the startup of every CLI command.
  if (isTerminal && (await import('./expression.ts')).isExpression(text)) return { expression: text }
  const [program, line] = splitLastLine(text)
  return line.trim() === '' && findUnclosedConstruct(program) === undefined ? { program } : undefined
}

export function splitLastLine(text: string): readonly [above: string, line: string] {
  const at = text.lastIndexOf('\n')
  return [text.slice(0, Math.max(0, at)), text.slice(at + 1)]
}

/** Reads input line by line, from a pipe or from a terminal that cannot move its cursor. */
export class LineReader implements Reader {
  readonly #output: Writable
  readonly #isTerminal: boolean
  readonly #readline: Interface
  readonly #unread: string[] = []
  #hasEnded = false
  #wake = () => {}

  constructor(input: Readable, output: Writable, isTerminal: boolean) {
    this.#output = output
    this.#isTerminal = isTerminal
    this.#readline = createInterface({ input })
    this.#readline.on('close', () => this.end())
    this.#readline.on('line', (line) => {
      this.#unread.push(line)
      this.#wake()
    })
  }

  async next(): Promise<ReplInput | undefined> {
    let text = ''
    for (;;) {
      if (text === '' && this.#hasEnded && this.#unread.length === 0) return undefined
      this.#output.write(text === '' ? PROMPT : CONTINUATION)
      const line = await this.#line()
      // Piped input may lack the empty line after its last program.
      if (line === undefined) return text === '' || this.#isTerminal ? undefined : { program: text }
      if (text === '' && line.trim() === '') continue
      const command = text === '' ? parseReplCommand(line) : undefined
      if (command !== undefined) return { command }
      text = text === '' ? line : `${text}\n${line}`
      const typed = await completedInput(text, this.#isTerminal)
      if (typed !== undefined) return typed
    }
  }

  end(): void {
    this.#hasEnded = true
    this.#wake()
  }

  close(): void {
    this.#readline.close()
  }

  async #line(): Promise<string | undefined> {
    if (this.#unread.length === 0 && !this.#hasEnded) {
      await new Promise<void>((resolve) => {
        this.#wake = resolve
      })
    }
    return this.#unread.shift()
  }
}
