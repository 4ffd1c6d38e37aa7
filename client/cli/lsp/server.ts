import {
  CompletionItemKind,
  createConnection,
  type InitializeParams,
  LSPErrorCodes,
  Message,
  ResponseError,
  SymbolKind,
  type TextDocumentPositionParams,
  TextDocumentSyncKind,
  TextDocuments,
  type TextEdit,
} from 'vscode-languageserver/node'
import { TextDocument } from 'vscode-languageserver-textdocument'
import { LanguageError } from '../../../lang/errors.ts'
import { format } from '../../../lang/tools/format.ts'
import type { Lexeme } from '../../../lang/tools/lexemes.ts'
import { ModuleView } from './module-view.ts'
import { publishDiagnostics } from './publish.ts'
import { findReferences, Rejection, rename } from './references.ts'
import { describeCall } from './signature.ts'
import { complete, describeName, findDefinition } from './symbols.ts'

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

const SYMBOLS = {
  program: SymbolKind.Function,
  key: SymbolKind.Key,
  index: SymbolKind.Array,
  type: SymbolKind.Struct,
  const: SymbolKind.Constant,
}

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

  const read = (uri: string, open?: readonly TextDocument[]) => {
    const document = documents.get(uri) ?? TextDocument.create(uri, 'decree', 0, '')
    const view = new ModuleView(document, open)
    return {
      original: document.getText(),
      view,
      source: view.source,
      rangeOf: (span: Lexeme) => view.locationOf(span).range,
    }
  }
  const readAt = ({ textDocument, position }: TextDocumentPositionParams) => {
    const file = read(textDocument.uri, documents.all())
    const cursor = file.view.offsetOf(position)
    return { ...file, cursor, place: file.source.placeAt(cursor) }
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
  publishDiagnostics(connection, documents)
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
    const { source, place, view } = readAt(request)
    const name = place && findDefinition(source, place)
    return name && view.locationOf(name)
  })
  connection.onReferences((request) => {
    const { source, place, view } = readAt(request)
    const declaration = place && !request.context.includeDeclaration ? findDefinition(source, place) : undefined
    return orRejection(() =>
      (place ? findReferences(source, place.token) : [])
        .filter((token) => token !== declaration)
        .map((token) => view.locationOf(token)),
    )
  })
  connection.onRenameRequest(({ newName, ...request }) => {
    const { source, place, view } = readAt(request)
    if (place === undefined) return null
    return orRejection(() => {
      const changes: Record<string, TextEdit[]> = {}
      for (const name of rename(source, place.token, newName)) {
        const { uri, range } = view.locationOf(name)
        changes[uri] ??= []
        changes[uri].push({ range, newText: name.newText })
      }
      return { changes }
    })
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
