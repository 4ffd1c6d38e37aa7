// A module in several files is compiled and stored as one text. The text is an ordinary module, because everything
// that joining adds is a comment.
import { LanguageError, SourceTextError } from '../errors.ts'
import { HEADER_TOKENS, headerOf } from '../parse/header.ts'
import { scan } from '../parse/scan.ts'
import { FILE_MARKER, filesIn, positionAt, withPosition } from '../source.ts'

export interface ModuleFile {
  /** The file's name within its directory. */
  readonly name: string
  readonly text: string
}

/** Replaces the word `module` in each file but the first. It has the same length, so every token keeps its column. */
export const REPEATED_HEADER = '/*..*/'

/** Joins the files in the order of their names. Throws a LanguageError unless all of them begin with the same header. */
export function joinFiles(files: readonly ModuleFile[]): string {
  const sorted = files.toSorted((a, b) => (a.name < b.name ? -1 : 1))
  const module = headerOf(sorted[0]?.text ?? '')?.name
  const texts = sorted.map(({ name, text }, index) => {
    const error = (sentence: string, offset: number) => {
      const position = { ...positionAt(text, offset), file: name }
      return new LanguageError('syntax_error', withPosition(sentence, position), { position })
    }
    const header = headerOf(text)
    if (header === undefined) throw error(`each file in the directory must begin with "module ${module ?? 'NAME'};"`, 0)
    const { start, end } = header
    if (header.name !== module)
      throw error(
        `a directory is one module, but this file declares ${header.name}, and ${sorted[0]?.name} declares ${module}`,
        start,
      )
    const marker = `\n${text}`.indexOf(`\n${FILE_MARKER}`)
    if (marker >= 0) throw error(`a line cannot begin with "${FILE_MARKER.trim()}"`, marker)
    const rest = text.slice(start + REPEATED_HEADER.length, end).replace(/[^\r\n]/g, ' ')
    return `${FILE_MARKER}${name}\n${index === 0 ? text : text.slice(0, start) + REPEATED_HEADER + rest + text.slice(end)}`
  })
  return texts.join('\n')
}

/**
 * Returns the number of tokens up to the end of each file of a joined source. Scans each file separately, so that an
 * unclosed string or comment cannot continue in the next file. Throws a SourceTextError.
 */
export function fileEnds(text: string): readonly number[] {
  const files = filesIn(text)
  const header = 'module m;'
  let tokens = 0
  return files.slice(0, -1).map(({ start, end }) => {
    try {
      tokens += scan(header + text.slice(start, end)).tokens - HEADER_TOKENS
      return tokens
    } catch (error) {
      if (!(error instanceof SourceTextError) || error.offset === undefined) throw error
      throw new SourceTextError(error, start + error.offset - header.length)
    }
  })
}
