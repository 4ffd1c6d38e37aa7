import { createInterface, type Interface } from 'node:readline'
import { PassThrough } from 'node:stream'

let ruler: Interface | undefined

/** The number of terminal columns that a line takes. Wide characters take two; combining marks and colours take none. */
export function widthOf(line: string): number {
  if (!/[^ -~]/.test(line)) return line.length
  // Node.js exposes its table of character widths only through the cursor position of readline.
  ruler ??= createInterface({ input: new PassThrough() })
  ruler.setPrompt(line)
  return ruler.getCursorPos().cols
}

/** Shortens a line without colours to at most `columns`, and marks the cut with an ellipsis. */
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
