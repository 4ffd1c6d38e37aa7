import {
  CompletionItemKind,
  createConnection,
  DiagnosticSeverity,
  type TextDocumentPositionParams,
  TextDocumentSyncKind,
  TextDocuments,
} from 'vscode-languageserver/node'
import { TextDocument } from 'vscode-languageserver-textdocument'
import { LanguageError } from '../../../lang/errors.ts'
import { format } from '../../../lang/tools/format.ts'
import type { Lexeme } from '../../../lang/tools/lexemes.ts'
import { diagnose } from './diagnose.ts'
import { Source } from './source.ts'
import { complete, describeName, findDefinition } from './symbols.ts'

/** A file is checked once it has not changed for this long. */
const PAUSE_MS = 100

const SEVERITIES = {
  error: DiagnosticSeverity.Error,
  warning: DiagnosticSeverity.Warning,
  note: DiagnosticSeverity.Information,
}

const KINDS = {
  word: CompletionItemKind.Keyword,
  function: CompletionItemKind.Function,
  program: CompletionItemKind.Function,
  variable: CompletionItemKind.Variable,
  parameter: CompletionItemKind.Variable,
  key: CompletionItemKind.Reference,
  field: CompletionItemKind.Field,
}

/** Serves the Language Server Protocol on standard input and output. The process exits when the editor disconnects. */
export function serveEditor(): Promise<never> {
  const connection = createConnection(process.stdin, process.stdout)
  const documents = new TextDocuments(TextDocument)
  const timers = new Map<string, NodeJS.Timeout>()

  // Like `check`, we work on LF. The conversion changes offsets, but not lines and columns.
  const read = (uri: string) => {
    const original = documents.get(uri)?.getText() ?? ''
    const text = original.replaceAll('\r\n', '\n').replace(/^\uFEFF/, ' ')
    const lines = TextDocument.create(uri, 'decree', 0, text)
    const rangeOf = ({ start, end }: Lexeme) => ({ start: lines.positionAt(start), end: lines.positionAt(end) })
    return { original, source: new Source(text), lines, rangeOf }
  }
  const readAt = ({ textDocument, position }: TextDocumentPositionParams) => {
    const file = read(textDocument.uri)
    const cursor = file.lines.offsetAt(position)
    return { ...file, cursor, place: file.source.placeAt(cursor) }
  }
  const publish = async ({ uri, version }: TextDocument) => {
    const { source, rangeOf } = read(uri)
    const diagnostics = diagnose(source).map(({ severity, message, ...span }) => ({
      range: rangeOf(span),
      severity: SEVERITIES[severity],
      message,
      source: 'decree',
    }))
    await connection.sendDiagnostics({ uri, version, diagnostics })
  }

  connection.onInitialize(() => ({
    serverInfo: { name: 'decree' },
    capabilities: {
      textDocumentSync: TextDocumentSyncKind.Incremental,
      completionProvider: { triggerCharacters: ['.'] },
      hoverProvider: true,
      definitionProvider: true,
      documentFormattingProvider: true,
    },
  }))
  documents.onDidChangeContent(({ document }) => {
    const check = () =>
      publish(document).catch((error) => connection.console.error(`cannot check ${document.uri}: ${error}`))
    clearTimeout(timers.get(document.uri))
    timers.set(document.uri, setTimeout(check, PAUSE_MS))
  })
  documents.onDidClose(({ document: { uri } }) => {
    clearTimeout(timers.get(uri))
    timers.delete(uri)
    return connection.sendDiagnostics({ uri, diagnostics: [] })
  })
  connection.onCompletion((request) => {
    const { source, cursor, rangeOf } = readAt(request)
    const { from, suggestions } = complete(source, cursor)
    const range = rangeOf({ start: from, end: cursor })
    const items = suggestions.map((item) => ({
      ...item,
      kind: KINDS[item.kind],
      textEdit: { range, newText: item.label },
    }))
    // More words are suggested once the first letter is typed.
    return { items, isIncomplete: from === cursor }
  })
  connection.onHover((request) => {
    const { source, place, rangeOf } = readAt(request)
    const found = place && describeName(source, place)
    if (!found) return null
    const value = ['```decree', found.detail, '```', found.documentation].join('\n').trimEnd()
    return { contents: { kind: 'markdown', value }, range: rangeOf(place.token) }
  })
  connection.onDefinition((request) => {
    const { source, place, rangeOf } = readAt(request)
    const name = place && findDefinition(source, place)
    return name && { uri: request.textDocument.uri, range: rangeOf(name) }
  })
  connection.onDocumentFormatting(({ textDocument }) => {
    const { original, source, rangeOf } = read(textDocument.uri)
    try {
      const newText = format(source.text).replaceAll('\n', original.includes('\r\n') ? '\r\n' : '\n')
      return newText === original ? [] : [{ range: rangeOf({ start: 0, end: source.text.length }), newText }]
    } catch (error) {
      if (!(error instanceof LanguageError)) throw error
      // Failing the request would interrupt every save of an unfinished file.
      connection.console.warn(`cannot format ${textDocument.uri}: ${error.message}`)
      return null
    }
  })
  documents.listen(connection)
  connection.listen()
  return new Promise(() => {})
}
