import { signal } from '@preact/signals'
import { type PreparedProgram, prepareProgram, type SelectedModule } from '../../../lang/tools/selected-module.ts'
import { fetchApi, Problem } from '../api/ask.ts'
import { callLanguageWorker } from '../language/language.ts'
import { argumentsOf, parseCall } from './arguments.ts'
import { type ParameterInputs, runBody } from './parameters.ts'
import { withProgram } from './past.ts'
import { parseResult, type Result } from './result.ts'
import { findParameters } from './signature.ts'

const STORAGE_KEY = 'decree-programs'

/**
 * The history of programs that were run in this browser, newest first. Parameter values are not stored, because they
 * may contain secrets and the history persists until it is cleared.
 */
export const programHistory = signal<readonly string[]>(load())

export function addToHistory(program: string): void {
  saveHistory(withProgram(programHistory.value, program))
}

export function saveHistory(programs: readonly string[]): void {
  programHistory.value = programs
  localStorage.setItem(STORAGE_KEY, JSON.stringify(programs))
}

function load(): readonly string[] {
  const programs: unknown = JSON.parse(localStorage.getItem(STORAGE_KEY) ?? '[]')
  return Array.isArray(programs) ? programs.filter((program) => typeof program === 'string') : []
}

/** The state of the most recent attempt to run a program. */
export type Run =
  | { readonly is: 'none' }
  | { readonly is: 'running'; readonly stop: () => void }
  | {
      readonly is: 'done'
      readonly program: string
      readonly result: Result
      readonly startedMs: number
      readonly tookMs: number
    }
  | { readonly is: 'failed'; readonly program: string; readonly error: unknown; readonly repeat?: () => void }

export const run = signal<Run>({ is: 'none' })

export const selectedModule = signal<SelectedModule | undefined>(undefined)

/** A request that runs a program. */
interface Request {
  readonly path: string
  readonly body: string
  readonly locate: PreparedProgram['locate']
}

/** Runs a program, and publishes its outcome in the `run` signal. */
export async function start(program: string, entered: ParameterInputs, isDryRun: boolean): Promise<void> {
  if (run.value.is === 'running') return
  addToHistory(program)
  const checking: Run = { is: 'running', stop: () => (run.value = { is: 'none' }) }
  run.value = checking
  try {
    const request = await prepare(program, entered, isDryRun)
    if (run.value === checking) await send(request, program, newIdempotencyKey())
  } catch (error) {
    if (run.value === checking) run.value = { is: 'failed', program, error }
  }
}

/** Throws if the program or its arguments are wrong. The cluster would report a failed call for an hour. */
async function prepare(program: string, entered: ParameterInputs, isDryRun: boolean): Promise<Request> {
  const call = parseCall(program)
  const prepared = prepareProgram(program, call ? undefined : selectedModule.value)
  const { locate } = prepared
  const path = isDryRun ? 'v1/dry-run' : 'v1/run'
  const parameters = await findParameters(program)
  if (parameters === undefined && call === undefined) {
    const found = prepared.verbatim && (await callLanguageWorker('check', program, selectedModule.value))
    const rejection = found && (found.is === 'done' ? found.value.rejection : found.error.message)
    if (rejection) throw new Error(rejection)
    return { path, body: runBody(program, entered, prepared), locate }
  }
  const { inputs, json } = argumentsOf(parameters ?? [], entered, call?.given)
  const missing = inputs.filter(({ isMissing }) => isMissing).map((input) => input.path)
  if (missing.length > 0) throw new Error(`Nothing was sent. Enter ${missing.join(', ')}.`)
  const found = parameters && (await callLanguageWorker('findArgumentProblem', parameters, json))
  if (found?.is === 'done' && found.value) throw new Error(`Nothing was sent: ${found.value}.`)
  if (call === undefined) return { path, body: `{"program":${JSON.stringify(program)},"parameters":${json}}`, locate }
  // A position in the deployed module means nothing in the editor.
  const unlocated: Request['locate'] = ({ message }) => ({ message, position: undefined })
  return { path: `${isDryRun ? path : 'v1/call'}/${call.name}`, body: json, locate: unlocated }
}

async function send(request: Request, program: string, key: string): Promise<void> {
  const { path, body, locate } = request
  const stopping = new AbortController()
  run.value = { is: 'running', stop: () => stopping.abort() }
  const startedMs = performance.now()
  try {
    const headers = { 'idempotency-key': key }
    const response = await fetchApi(path, { method: 'POST', body, headers, signal: stopping.signal })
    const result = parseResult(await response.text())
    run.value = { is: 'done', program, result, startedMs, tookMs: performance.now() - startedMs }
  } catch (error) {
    if (error instanceof Problem) Object.assign(error, locate(error))
    const shown = stopping.signal.aborted
      ? new Error('You stopped waiting for the result. The program may have run.')
      : error
    // A retry reuses the idempotency key, so the program takes effect only once even if the first request did arrive.
    run.value = { is: 'failed', program, error: shown, repeat: () => void send(request, program, key) }
  }
}

/** Returns a random idempotency key. Avoids `crypto.randomUUID`, which requires HTTPS. */
function newIdempotencyKey(): string {
  return Array.from(crypto.getRandomValues(new Uint32Array(4)), (part) => part.toString(36)).join('-')
}
