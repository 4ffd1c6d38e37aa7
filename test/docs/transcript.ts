import type { Block } from './blocks.ts'

/** The input and output of an interactive session, without the prompts. */
export interface Transcript {
  readonly input: string
  readonly output: readonly string[]
}

export function isTranscript({ text }: Block): boolean {
  return text.startsWith('> ')
}

/**
 * Splits a REPL transcript into input and output. Lines that begin with `> ` or `. ` are input. A lone `.` stands for
 * the empty line that submits the program.
 */
export function transcriptOf({ text }: Block): Transcript {
  const typed: string[] = []
  const output: string[] = []
  for (const line of text.split('\n')) {
    if (/^[>.]( |$)/.test(line)) typed.push(line.slice(2))
    else output.push(line)
  }
  return { input: `${typed.join('\n')}\n`, output }
}

/**
 * Strips the prompts from the REPL's output. When input is piped, prompts appear at the start of the response lines.
 */
export function withoutPrompts(printed: string): readonly string[] {
  return printed
    .split('\n')
    .map((line) => line.replace(/^(?:[>.] )+/, ''))
    .filter((line) => line !== '')
}
