/**
 * Splits the arguments of a call on whitespace, except inside double quotes and brackets. A trailing semicolon is
 * ignored.
 */
export function splitWords(text: string): readonly string[] {
  const words = ['']
  let depth = 0
  for (const [part] of text.replace(/;$/, '').matchAll(/"(?:\\.|[^"\\])*"|./gs)) {
    if (part === '[' || part === '{') depth += 1
    else if (part === ']' || part === '}') depth -= 1
    if (depth <= 0 && part.trim() === '') words.push('')
    else words[words.length - 1] += part
  }
  return words.filter((word) => word !== '')
}
