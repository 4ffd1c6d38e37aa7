import { positionAt } from '../../../lang/source.ts'
import { depthChange, highlight, outlineOf } from '../../../lang/tools/highlight.ts'

/**
 * Describes the innermost unfinished construct at the end of the text: a bracket, a string, a comment, or a module with
 * no exported program yet. Returns undefined if nothing is unfinished, or if no further input could make the text
 * valid.
 */
export function findUnclosedConstruct(text: string): string | undefined {
  const open: { readonly sign: string; readonly start: number }[] = []
  let read = 0
  const spans = highlight(text)
  for (const { start, end, look, isUnclosed } of spans) {
    const written = text.slice(start, end)
    read = end
    if (look === 'wrong') return undefined
    if (isUnclosed) return describeConstruct('the string', text, start)
    if (look === 'comment' && written.startsWith('/*') && !COMMENT.test(written))
      return describeConstruct('the comment', text, start)
    if (look === 'string' && depthChange(written) > 0) open.push({ sign: TEMPLATE, start })
    if (look === 'string' && depthChange(written) < 0 && open.pop()?.sign !== TEMPLATE) return undefined
    if (look !== 'sign') continue
    if (PAIRS.has(written)) open.push({ sign: written, start })
    else if (CLOSING.includes(written) && PAIRS.get(open.pop()?.sign ?? '') !== written) return undefined
  }
  // Leftover text means that `highlight` stopped early because the program is too long.
  if (text.slice(read).trim() !== '') return undefined
  const last = open.at(-1)
  if (last !== undefined) return describeConstruct(last.sign, text, last.start)
  const lacksExport = outlineOf(text, spans)?.programs.every(({ isExported }) => !isExported)
  return lacksExport ? 'the module' : undefined
}

function describeConstruct(what: string, text: string, start: number): string {
  return `${what} of line ${positionAt(text, start).line}`
}

const PAIRS: ReadonlyMap<string, string> = new Map(['()', '[]', '{}'].map((pair) => [pair.charAt(0), pair.charAt(1)]))
const CLOSING: readonly string[] = [...PAIRS.values()]
const TEMPLATE = 'the template'
const COMMENT = /^\/\*[\s\S]*\*\/$/
