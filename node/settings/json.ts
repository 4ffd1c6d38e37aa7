/**
 * Parses JSON, allowing comments and trailing commas. On invalid input, throws an Error that describes the problem and
 * gives its line number.
 */
export function parseSettingsJson(text: string): unknown {
  let end = 0
  /** The lookahead token, or an empty string at the end of the input. `end` is the offset just after this token. */
  let token = ''

  const advance = (): void => {
    WHITESPACE_AND_COMMENTS.lastIndex = end
    TOKEN.lastIndex = end + (WHITESPACE_AND_COMMENTS.exec(text)?.[0].length ?? 0)
    token = TOKEN.exec(text)?.[0] ?? ''
    end = token === '' ? text.length : TOKEN.lastIndex
  }

  const accept = (wanted: string): boolean => {
    const isThere = token === wanted
    if (isThere) advance()
    return isThere
  }

  /** Consumes the token `wanted`, or throws. `what` describes the expected token in the error message. */
  const expect = (wanted: string, what: string): void => {
    if (!accept(wanted)) throw unexpected(what)
  }

  const unexpected = (what: string): Error => {
    const line = text.slice(0, end).split(/\r\n|\r|\n/).length
    return new Error(`expected ${what}, found ${token === '' ? 'the end of the file' : token} (line ${line})`)
  }

  const readValue = (): unknown => {
    if (accept('{')) return Object.fromEntries(readItems('}', readPair))
    return accept('[') ? readItems(']', readValue) : readLiteral('a value')
  }

  const readPair = (): readonly [string, unknown] => {
    if (!token.startsWith('"')) throw unexpected('a name in double quotes')
    const name = String(readLiteral('a name'))
    expect(':', '":"')
    return [name, readValue()]
  }

  const readItems = <T>(last: string, read: () => T): readonly T[] => {
    const items: T[] = []
    while (!accept(last)) {
      items.push(read())
      if (token !== last) expect(',', `"," or "${last}"`)
    }
    return items
  }

  const readLiteral = (what: string): unknown => {
    let value: unknown
    try {
      value = JSON.parse(token)
    } catch {
      if (!token.startsWith('"')) throw unexpected(what)
      const isClosed = token.length > 1 && token.endsWith('"')
      throw unexpected(isClosed ? 'a string in which \\ is written \\\\' : 'a string with a closing quote')
    }
    advance()
    return value
  }

  advance()
  const value = readValue()
  expect('', 'the end of the file')
  return value
}

const WHITESPACE_AND_COMMENTS = /(?:\s|\/\/.*|\/\*[\s\S]*?\*\/)*/y
/**
 * Matches one token: a possibly unterminated string, a bare word (a number, a constant or invalid text), or any other
 * single character.
 */
const TOKEN = /"(?:[^"\\\r\n]|\\.)*"?|[^\s{}[\]:,"/]+|[\s\S]/y
