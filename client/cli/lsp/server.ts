import {
  CompletionItemKind,
  createConnection,
  DiagnosticSeverity,
  type InitializeParams,
  LSPErrorCodes,
  Message,
  ResponseError,
  SymbolKind,
  type TextDocumentPositionParams,
  TextDocumentSyncKind,
  TextDocuments,
} from 'vscode-languageserver/node'
import { TextDocument } from 'vscode-languageserver-textdocument'
import { LanguageError } from '../../../lang/errors.ts'
import { format } from '../../../lang/tools/format.ts'
import type { Lexeme } from '../../../lang/tools/lexemes.ts'
import { diagnose } from './diagnose.ts'
import { findReferences, Rejection, rename } from './references.ts'
import { describeCall } from './signature.ts'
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
  value: CompletionItemKind.EnumMember,
}

const SYMBOLS = { program: SymbolKind.Function, key: SymbolKind.Key, index: SymbolKind.Array, type: SymbolKind.Struct }

/** Serves the Language Server Protocol on standard input and output. The process exits when the editor disconnects. */
export function serveEditor(): Promise<never> {
  const connection = createConnection(process.stdin, process.stdout, {
    messageStrategy: {
      // The library exits if it cannot see the editor's process, which is always so in a container or over SSH.
      handleMessage(message, next) {
        if (Message.isRequest(message) && message.method === 'initialize')
          message.params = { ...(message.params as InitializeParams), processId: null }
        return next(message)
      },
    },
  })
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
    const diagnostics = diagnose(source).map(({ severity, message, rule, ...span }) => ({
      range: rangeOf(span),
      severity: SEVERITIES[severity],
      message,
      source: 'decree',
      ...(rule && { code: rule }),
    }))
    await connection.sendDiagnostics({ uri, version, diagnostics })
  }

  connection.onInitialize(() => ({
    serverInfo: { name: 'decree' },
    capabilities: {
      textDocumentSync: TextDocumentSyncKind.Incremental,
      completionProvider: { triggerCharacters: ['.', '"'] },
      signatureHelpProvider: { triggerCharacters: ['(', ','] },
      referencesProvider: true,
      renameProvider: true,
      documentSymbolProvider: true,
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
  connection.onReferences((request) => {
    const { source, place, rangeOf } = readAt(request)
    const declaration = place && !request.context.includeDeclaration ? findDefinition(source, place) : undefined
    return orRejection(() =>
      (place ? findReferences(source, place.token) : [])
        .filter((token) => token !== declaration)
        .map((token) => ({ uri: request.textDocument.uri, range: rangeOf(token) })),
    )
  })
  connection.onRenameRequest(({ newName, ...request }) => {
    const { source, place, rangeOf } = readAt(request)
    if (place === undefined) return null
    const edits = () =>
      rename(source, place.token, newName).map((name) => ({ range: rangeOf(name), newText: name.newText }))
    return orRejection(() => ({ changes: { [request.textDocument.uri]: edits() } }))
  })
  connection.onDocumentSymbol(({ textDocument }) => {
    const { source, rangeOf } = read(textDocument.uri)
    return source.sections.flatMap((section) => {
      const { kind, name } = section
      if (kind === 'other' || name === undefined) return []
      const detail = source
        .signatureOf(section)
        .slice(name.end - section.start)
        .replace(/\s+/g, ' ')
      return [{ name: name.text, detail, kind: SYMBOLS[kind], range: rangeOf(section), selectionRange: rangeOf(name) }]
    })
  })
  connection.onSignatureHelp((request) => {
    const { source, cursor } = readAt(request)
    const call = describeCall(source, cursor)
    if (call === undefined) return null
    const { detail, documentation = '', parameters, active } = call
    const signature = { label: detail, documentation, parameters: parameters.map((label) => ({ label })) }
    return { signatures: [signature], activeSignature: 0, activeParameter: active }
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

/** Converts a `Rejection` into an error whose message the editor shows. */
function orRejection<T>(answer: () => T): T | ResponseError {
  try {
    return answer()
  } catch (error) {
    if (!(error instanceof Rejection)) throw error
    return new ResponseError(LSPErrorCodes.RequestFailed, error.message)
  }
}
