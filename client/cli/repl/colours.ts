import { type HighlightStyle, highlight } from '../../../lang/tools/highlight.ts'
import type { OutputStream } from '../shared-options.ts'

/** Whether the stream is a terminal with colours. Node also checks NO_COLOR, TERM=dumb and similar variables. */
export function showsColours(output: OutputStream): boolean {
  return output.hasColors?.() ?? false
}

/** Colours a program. Its width stays the same. */
export function colourProgram(text: string): string {
  let shown = ''
  let at = 0
  for (const { start, end, look } of highlight(text)) {
    shown += text.slice(at, start) + paint(text.slice(start, end), look)
    at = end
  }
  return shown + text.slice(at)
}

/** Colours JSON, which may be cut off, and may be far larger than a program. */
export function colourJson(json: string): string {
  return json.replace(/"[^"\\]*(?:\\.[^"\\]*)*"?|[-+.\w]+/g, (token, at: number) => {
    if (!token.startsWith('"')) return paint(token, 'constant')
    return paint(token, json[at + token.length] === ':' ? 'keyword' : 'string')
  })
}

export function paint(text: string, look: HighlightStyle = 'name'): string {
  return COLOURS[look] === '' ? text : `\x1b[${COLOURS[look]}m${text}\x1b[0m`
}

/** ANSI codes of the 16 basic colours, which follow the user's palette. */
const COLOURS: Readonly<Record<HighlightStyle, string>> = {
  keyword: '34',
  constant: '35',
  function: '36',
  name: '',
  parameter: '33',
  string: '32',
  number: '35',
  sign: '',
  comment: '90',
  wrong: '31',
}
