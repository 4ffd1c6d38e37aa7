import { signal } from '@preact/signals'
import { type PreparedProgram, prepareProgram, type SelectedModule } from '../../../lang/tools/selected-module.ts'
import { fetchApi, Problem } from '../api/ask.ts'
import { callLanguageWorker } from '../language/language.ts'
import { type ParameterInputs, runBody } from './parameters.ts'
import { withProgram } from './past.ts'
import { parseResult, type Result } from './result.ts'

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

export type Route = 'v1/run' | 'v1/dry-run'

/** Runs a program, and publishes its outcome in the `run` signal. */
export async function start(program: string, entered: ParameterInputs, route: Route): Promise<void> {
  if (run.value.is === 'running') return
  addToHistory(program)
  const prepared = prepareProgram(program, selectedModule.value)
  if (prepared.verbatim === undefined || (await passesCheck(program)))
    await send(route, program, prepared, runBody(program, entered, prepared), newIdempotencyKey())
}

/** Checks a program against the selected module, and publishes a rejection. Also false if the user stops waiting. */
async function passesCheck(program: string): Promise<boolean> {
  const checking: Run = { is: 'running', stop: () => (run.value = { is: 'none' }) }
  run.value = checking
  const found = await callLanguageWorker('check', program, selectedModule.value)
  if (run.value !== checking) return false
  const error = found.is === 'done' ? found.value.rejection : found.error.message
  if (error !== undefined) run.value = { is: 'failed', program, error }
  return error === undefined
}

async function send(
  route: Route,
  program: string,
  prepared: PreparedProgram,
  body: string,
  key: string,
): Promise<void> {
  const stopping = new AbortController()
  run.value = { is: 'running', stop: () => stopping.abort() }
  const startedMs = performance.now()
  try {
    const headers = { 'idempotency-key': key }
    const response = await fetchApi(route, { method: 'POST', body, headers, signal: stopping.signal })
    const result = parseResult(await response.text())
    run.value = { is: 'done', program, result, startedMs, tookMs: performance.now() - startedMs }
  } catch (error) {
    if (error instanceof Problem) Object.assign(error, prepared.locate(error))
    const shown = stopping.signal.aborted
      ? new Error('You stopped waiting for the result. The program may have run.')
      : error
    // A retry reuses the idempotency key, so the program takes effect only once even if the first request did arrive.
    run.value = { is: 'failed', program, error: shown, repeat: () => void send(route, program, prepared, body, key) }
  }
}

/** Returns a random idempotency key. Avoids `crypto.randomUUID`, which requires HTTPS. */
function newIdempotencyKey(): string {
  return Array.from(crypto.getRandomValues(new Uint32Array(4)), (part) => part.toString(36)).join('-')
}
