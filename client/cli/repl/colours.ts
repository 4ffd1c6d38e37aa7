import { type HighlightStyle, highlight } from '../../../lang/tools/highlight.ts'
import type { OutputStream } from '../shared-options.ts'

/**
 * Whether the stream is a terminal that supports colours. Respects environment settings such as NO_COLOR and TERM=dumb.
 */
export function showsColours(output: OutputStream): boolean {
  return output.hasColors?.() ?? false
}

/** Adds syntax highlighting to a program without changing its display width. */
export function colourProgram(text: string): string {
  let shown = ''
  let at = 0
  for (const { start, end, look } of highlight(text)) {
    shown += text.slice(at, start) + paint(text.slice(start, end), look)
    at = end
  }
  return shown + text.slice(at)
}

/** Adds syntax highlighting to JSON. Also works on text that is truncated or very large. */
export function colourJson(json: string): string {
  return json.replace(/"[^"\\]*(?:\\.[^"\\]*)*"?|[-+.\w]+/g, (token, at: number) => {
    if (!token.startsWith('"')) return paint(token, 'constant')
    return paint(token, json[at + token.length] === ':' ? 'keyword' : 'string')
  })
}

export function paint(text: string, look: HighlightStyle = 'name'): string {
  return COLOURS[look] === '' ? text : `\x1b[${COLOURS[look]}m${text}\x1b[0m`
}

/** The ANSI colour code for each style. Only the 16 basic colours are used, so that the terminal's theme applies. */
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
