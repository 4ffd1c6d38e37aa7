import { type Connection, DiagnosticSeverity, type TextDocuments } from 'vscode-languageserver/node'
import type { TextDocument } from 'vscode-languageserver-textdocument'
import { diagnose, diagnoseRange } from './diagnose.ts'
import { ModuleView } from './module-view.ts'

/** A file is checked once it has not changed for this long. */
const PAUSE_MS = 100
/** In a module with more tokens, the edited file is checked first, and the whole module after a longer pause. */
const SMALL_TOKENS_MAX = 20_000
const LONG_PAUSE_MS = 1_500

const SEVERITIES = {
  error: DiagnosticSeverity.Error,
  warning: DiagnosticSeverity.Warning,
  note: DiagnosticSeverity.Information,
}

/** Keeps the editor informed of the problems in all files of each module that has an open document. */
export function publishDiagnostics(connection: Connection, documents: TextDocuments<TextDocument>): void {
  const timers = new Map<string, NodeJS.Timeout>()
  /** For each open document, the files with which it was last checked. */
  const modules = new Map<string, readonly string[]>()

  const schedule = (uri: string, isWhole = false) => {
    const run = () => check(uri, isWhole).catch((error) => connection.console.error(`cannot check ${uri}: ${error}`))
    clearTimeout(timers.get(uri))
    timers.set(uri, setTimeout(run, isWhole ? LONG_PAUSE_MS : PAUSE_MS))
  }
  /** Handles files that are no longer checked together with a document. */
  const release = (uris: readonly string[]) =>
    Promise.all(
      uris.map((uri) => (documents.get(uri) ? schedule(uri) : connection.sendDiagnostics({ uri, diagnostics: [] }))),
    )
  const check = async (edited: string, isWhole: boolean) => {
    const document = documents.get(edited)
    if (document === undefined) return
    const view = new ModuleView(document, documents.all())
    const isPartial = !isWhole && view.files.length > 1 && view.source.tokens.length > SMALL_TOKENS_MAX
    const problems = isPartial ? diagnoseRange(view.source, view.own) : diagnose(view.source)
    const found = problems.map(({ severity, message, rule, ...span }) => {
      const { uri, range } = view.locationOf(span)
      return {
        uri,
        diagnostic: { range, severity: SEVERITIES[severity], message, source: 'decree', ...(rule && { code: rule }) },
      }
    })
    const uris = view.files.map(({ lines }) => lines.uri)
    const former = modules.get(edited)?.filter((uri) => !uris.includes(uri)) ?? []
    const sent = (isPartial ? [edited] : uris).map((uri) => {
      const version = documents.get(uri)?.version
      if (uri === edited || (version !== undefined && !modules.has(uri))) modules.set(uri, uris)
      clearTimeout(timers.get(uri))
      const diagnostics = found.flatMap((each) => (each.uri === uri ? each.diagnostic : []))
      return connection.sendDiagnostics({ uri, ...(version !== undefined && { version }), diagnostics })
    })
    if (isPartial) schedule(edited, true)
    await Promise.all([...sent, release(former)])
  }

  documents.onDidChangeContent(({ document }) => schedule(document.uri))
  documents.onDidClose(({ document: { uri } }) => {
    const uris = modules.get(uri) ?? [uri]
    clearTimeout(timers.get(uri))
    timers.delete(uri)
    modules.delete(uri)
    return release(uris)
  })
}
