/** Patterns that indicate a mistake in a path, with advice for each. */
const FAULTS: readonly (readonly [pattern: RegExp, what: string])[] = [
  [/\r$/, 'ends with a carriage return; save the file that it comes from with Unix line endings'],
  [/\p{Cc}/u, 'contains a control character; remove it'],
  [/\ufffd/, 'has characters that are not UTF-8, and cannot be found'],
  [/^["'`‘’“”]|["'`‘’“”]$/, 'has quotes that would become part of the name; leave them out'],
  [/^\s|\s$/, 'begins or ends with a space; leave it out'],
  [/\s#\s/, 'is followed by a comment; put the comment on a separate line'],
  [/^~/, 'begins with ~, which only a shell expands; write the full path'],
  [/\$[A-Za-z_{(]|%[A-Za-z_]+%/, 'contains an unexpanded variable; write the full path'],
  [/^[A-Za-z][A-Za-z+]+:\/\//, 'is a URL; write a path'],
]

/**
 * Validates a path and returns it unchanged. Throws an Error with a one-sentence message if the path looks like a
 * mistake. For example, an unexpanded `~/data` would silently create a directory named `~`.
 */
export function parsePath(text: string): string {
  const fault = FAULTS.find(([pattern]) => pattern.test(text))
  if (fault !== undefined) throw new Error(`${JSON.stringify(text)} ${fault[1]}.`)
  return text
}
