import { basename, dirname, join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import type { Location, Position } from 'vscode-languageserver/node'
import { TextDocument } from 'vscode-languageserver-textdocument'
import { joinFiles } from '../../../lang/module/files.ts'
import { filesIn } from '../../../lang/source.ts'
import type { Lexeme } from '../../../lang/tools/lexemes.ts'
import { siblingsOf } from '../modules/siblings.ts'
import { Source } from './source.ts'

/** Part of a source, as the editor knows it. */
export interface ViewedFile extends Lexeme {
  readonly lines: TextDocument
}

/** A document joined with the other files of its module. Converts between the editor's positions and offsets in `source`. */
export class ModuleView {
  readonly source: Source
  readonly files: readonly ViewedFile[]
  /** The document's own file. */
  readonly own: ViewedFile

  /** The `open` documents take the place of their saved files. Without them, the view contains only the document. */
  constructor(document: TextDocument, open?: readonly TextDocument[]) {
    const path = pathOf(document)
    const own = textOf(document)
    const byPath = new Map(open?.map((each) => [pathOf(each), each]))
    const unsaved = new Map(Array.from(byPath, ([each, opened]) => [each, textOf(opened)]))
    const siblings = open === undefined ? [] : siblingsOf(path, own, unsaved)
    const text = siblings.length === 0 ? own : joinFiles([...siblings, { name: basename(path), text: own }])
    const view = (uri: string, { start, end }: Lexeme) => ({
      start,
      end,
      lines: TextDocument.create(uri, 'decree', 0, text.slice(start, end)),
    })
    const whole = view(document.uri, { start: 0, end: text.length })
    const joined = filesIn(text).map((file) => {
      const full = join(dirname(path), file.name ?? '')
      // Editors escape URIs in different ways, so an open document keeps its own.
      return view(byPath.get(full)?.uri ?? pathToFileURL(full).href, file)
    })
    this.source = new Source(text)
    this.files = siblings.length === 0 ? [whole] : joined
    this.own = this.files.find(({ lines }) => lines.uri === document.uri) ?? whole
  }

  /** Converts a position in the document. */
  offsetOf(position: Position): number {
    return this.own.start + this.own.lines.offsetAt(position)
  }

  locationOf(span: Lexeme): Location {
    const { start, lines } = this.files.findLast((file) => file.start <= span.start) ?? this.own
    return {
      uri: lines.uri,
      range: { start: lines.positionAt(span.start - start), end: lines.positionAt(span.end - start) },
    }
  }
}

/** Returns an empty path for a document that is not a local file. */
function pathOf({ uri }: TextDocument): string {
  return uri.startsWith('file:///') ? fileURLToPath(uri) : ''
}

/** Like `check`, we work on LF. The conversion changes offsets, but not lines and columns. */
function textOf(document: TextDocument): string {
  return document
    .getText()
    .replaceAll('\r\n', '\n')
    .replace(/^\uFEFF/, ' ')
}
