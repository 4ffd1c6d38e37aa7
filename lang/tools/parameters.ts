import { highlight, outlineOf } from './highlight.ts'

/**
 * Returns a program's parameter names in source order, without `$`. For a module, returns the parameters of the first
 * exported program. The source may be incomplete.
 */
export function parametersIn(text: string): readonly string[] {
  const spans = highlight(text)
  const exported = outlineOf(text, spans)?.programs.find(({ isExported }) => isExported)
  const used = spans.filter(({ look }) => look === 'parameter').map(({ start, end }) => text.slice(start + 1, end))
  return [...new Set(exported?.parameters ?? used)]
}
