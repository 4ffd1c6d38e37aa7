/**
 * For each token, and for the end of the text, returns the index of the first token of its statement. Accepts unfinished
 * code. A block's statements are separate from the `if`, `else`, `for`, `try`, `catch` or signature that precedes the block. The closing
 * brace of a program belongs to the signature, and that of any other block stands alone.
 */
export function statementStarts(tokens: readonly string[]): readonly number[] {
  const starts: number[] = []
  /** For each open brace, the start of the statement whose block it begins, or undefined for a map or type. */
  const heads: (number | undefined)[] = []
  const isSignature = (at: number) => tokens[at] === 'export' || tokens[at] === 'program'
  let start = 0
  for (const [at, token] of tokens.entries()) {
    // A brace begins a block if the statement needs one, and no operand is expected.
    const previous = tokens[at - 1] ?? ''
    // `try` and `catch` can also be variables.
    const isTryOrCatch = tokens[start] === (at === start + 1 ? 'try' : 'catch') && at <= start + 2
    const isBlock =
      token === '{' &&
      (isSignature(start) || isTryOrCatch || ['if', 'else', 'for'].includes(tokens[start] ?? '')) &&
      (previous === '?' ? isSignature(start) : /[\w)\]}"']$/.test(previous) && previous !== 'in' && previous !== 'if')
    if (token === '{') heads.push(isBlock ? start : undefined)
    const head = token === '}' ? heads.pop() : undefined
    starts.push(head === undefined ? start : isSignature(head) ? head : at)
    if (token === ';' || isBlock || head !== undefined) start = at + 1
  }
  return [...starts, start]
}
