import { highlight, outlineOf } from './highlight.ts'

/**
 * The names of a program's parameters in the order of the text, without `$`. For a module, these are the parameters of
 * its first exported program. The text may be unfinished.
 */
export function parametersIn(text: string): readonly string[] {
  const spans = highlight(text)
  const exported = outlineOf(text, spans)?.programs.find(({ isExported }) => isExported)
  const used = spans.filter(({ look }) => look === 'parameter').map(({ start, end }) => text.slice(start + 1, end))
  return [...new Set(exported?.parameters ?? used)]
}
