import type { Diagnostic } from '@codemirror/lint'
import { calledName } from '../../../../lang/module/names.ts'
import { offsetAt, withoutPosition } from '../../../../lang/source.ts'
import { highlight } from '../../../../lang/tools/highlight.ts'
import type { SourceError } from '../../language/worker.ts'

/**
 * Converts an error or a warning to an editor diagnostic. The diagnostic covers the token at the reported position, or
 * the last token if the input ends unexpectedly.
 */
export function toDiagnostics(
  text: string,
  { message, position }: SourceError,
  severity: 'error' | 'warning' = 'error',
): readonly Diagnostic[] {
  // Show no diagnostic for a call to a stored program, because `position` refers to the stored source code rather than
  // the text in the editor.
  if (calledName(text) !== undefined) return []
  const offset = position === undefined ? undefined : offsetAt(text, position)
  if (offset === undefined) return []
  const spans = highlight(text)
  const span = spans.find(({ start, end }) => start <= offset && offset < end) ?? spans.at(-1)
  const isAfterToken = span !== undefined && offset >= span.end
  const from = isAfterToken ? span.start : offset
  return [{ from, to: Math.max(span?.end ?? offset, from), severity, message: sentenceOf(message) }]
}

/** Returns the first line of the message without the trailing position, which the editor already marks. */
export function sentenceOf(message: string): string {
  const [line = ''] = message.split('\n')
  return withoutPosition(line)
}
