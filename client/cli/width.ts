import { createInterface, type Interface } from 'node:readline'
import { PassThrough } from 'node:stream'

let ruler: Interface | undefined

/**
 * Returns the width of a line in terminal columns. Wide characters count as two columns. Combining marks and colour
 * codes count as zero.
 */
export function widthOf(line: string): number {
  if (!/[^ -~]/.test(line)) return line.length
  // Node.js exposes its table of character widths only through the cursor position of readline.
  ruler ??= createInterface({ input: new PassThrough() })
  ruler.setPrompt(line)
  return ruler.getCursorPos().cols
}

/**
 * Truncates a line to fit in the given number of terminal columns, and marks the cut with an ellipsis. The line must
 * not contain colour codes.
 */
export function truncate(line: string, columns: number): string {
  let kept = ''
  let width = 0
  for (const character of line) {
    width += widthOf(character)
    if (width > columns) return `${kept}…`
    if (width < columns) kept += character
  }
  return line
}
