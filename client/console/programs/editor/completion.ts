import {
  type Completion,
  type CompletionContext,
  type CompletionResult,
  insertBracket,
  insertCompletionText,
  startCompletion,
} from '@codemirror/autocomplete'
import type { EditorView } from '@codemirror/view'
import { builtins } from '../../../../lang/builtins/index.ts'
import { type Candidate, completionOf, unfinishedKey } from '../../../../lang/tools/completion.ts'
import { describeKeyword } from '../../../../lang/tools/help.ts'
import { parametersIn } from '../../../../lang/tools/parameters.ts'
import { completionIn } from '../../../../lang/tools/selected-module.ts'
import { fetchApi, Problem } from '../../api/ask.ts'
import { selectedModule } from '../run.ts'

/** The maximum number of keys to suggest. */
const KEYS_MAX = 50
/**
 * The timeout for fetching key suggestions. It is long because even late suggestions are useful, and further typing
 * cancels the request anyway.
 */
const TIMEOUT_MS = 60_000

/** Returns the completions at the cursor. */
export async function completions(context: CompletionContext): Promise<CompletionResult | null> {
  const { pos, state, explicit } = context
  const text = state.sliceDoc(0, pos)
  const begun = unfinishedKey(text)
  if (begun !== undefined) {
    const aborted = new AbortController()
    context.addEventListener('abort', () => aborted.abort(), { onDocChange: true })
    const { from, candidates } = completionOf(text, await findKeys(begun, aborted.signal))
    // Also replace the closing quote, which the editor inserted automatically when the user typed the opening quote.
    const to = state.sliceDoc(pos, pos + 1) === text[from] ? pos + 1 : pos
    return { from, to, options: candidates.map(optionOf), filter: false }
  }
  const { from, candidates } = completionIn(selectedModule.value, text, [], state.sliceDoc(pos))
  if (from === pos && !explicit) return null
  const later = text.slice(from).startsWith('$') ? parametersIn(state.doc.toString()).map((name) => `$${name}`) : []
  const written = new Set(candidates.map((candidate) => candidate.text))
  const more = later.filter((name) => !written.has(name) && name !== text.slice(from))
  const options = [...candidates, ...more.map((name): Candidate => ({ text: name, kind: 'parameter' }))].map(optionOf)
  return { from, options, validFor: /^\$?\w*$/ }
}

/**
 * Finds keys that start with a prefix. Keys with a `/` after the prefix are collapsed into one result per directory.
 */
async function findKeys(prefix: string, signal: AbortSignal): Promise<readonly string[]> {
  const query = new URLSearchParams({ prefix, delimiter: '/', limit: String(KEYS_MAX), timeoutMs: String(TIMEOUT_MS) })
  try {
    const response = await fetchApi(`v1/kv?${query}`, { signal })
    const found: { entries: readonly { key: string }[]; prefixes: readonly string[] } = await response.json()
    return [...found.entries.map(({ key }) => key), ...found.prefixes].sort()
  } catch (error) {
    // Suggest nothing if further typing cancelled the request, or if the request failed (for example, because the user
    // lacks permission to read the keys).
    if (signal.aborted || error instanceof Problem) return []
    throw error
  }
}

function optionOf({ text, kind }: Candidate): Completion {
  const help = kind === 'word' ? describeKeyword(text).join('\n') : ''
  if (help !== '') return { label: text, info: () => infoOf(help) }
  if (kind === 'key' && text.at(-2) === '/') return { label: text, apply: applyDirectory }
  const builtin = kind === 'function' ? builtins.get(text.slice(0, -1)) : undefined
  if (builtin === undefined)
    return text.endsWith('(') ? { label: text.slice(0, -1), apply: applyFunction } : { label: text }
  const { name, signature, summary } = builtin
  return { label: name, detail: signature.slice(name.length), info: () => infoOf(summary), apply: applyFunction }
}

/**
 * Completes a function name. The parentheses are inserted as if the user had typed `(`, so that typing `)` skips over
 * the closing one.
 */
function applyFunction(view: EditorView, { label }: Completion, from: number, to: number): void {
  view.dispatch(insertCompletionText(view.state, label, from, to))
  const { head } = view.state.selection.main
  if (view.state.sliceDoc(head, head + 1) === '(') return
  view.dispatch(insertBracket(view.state, '(') ?? view.state.replaceSelection('('))
}

/**
 * Completes a key prefix that ends in `/`. Keeps the cursor inside the quotes, and then suggests the keys under that
 * prefix.
 */
function applyDirectory(view: EditorView, { label }: Completion, from: number, to: number): void {
  const inside = { anchor: from + label.length - 1 }
  view.dispatch({ ...insertCompletionText(view.state, label, from, to), selection: inside })
  startCompletion(view)
}

function infoOf(text: string): Node {
  const place = document.createElement('div')
  place.textContent = text
  return place
}
