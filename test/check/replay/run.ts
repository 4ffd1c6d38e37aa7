import { LanguageError, type ProgramView, type RunResult, type Written } from '../../../lang/index.ts'
import { type Json, show } from '../json.ts'
import { type Entry, isCertain } from './entry.ts'
import { matchesJson, toJson } from './values.ts'

/** The result of replaying a program and comparing its output with what the history reports. */
export type Rerun =
  | { readonly type: 'same'; readonly writes: ReadonlyMap<string, Written> }
  | {
      readonly type: 'other'
      /**
       * The keys whose values differ between the replay and the original run. Null if the difference cannot be narrowed
       * down to specific keys.
       */
      readonly keys: readonly string[] | null
      /** Describes how the replay differed, such as "fails: …". The text becomes part of a longer message. */
      readonly difference: string
    }

/**
 * Replays a program against `state`, and compares the result with what the history reports. The original run must have
 * committed or aborted.
 */
export function rerun(entry: Entry, state: ProgramView): Rerun {
  const { operation } = entry
  const result = execute(entry, state)
  if (typeof result === 'string') return { type: 'other', keys: null, difference: `fails: ${result}` }
  const { reads, value } = operation.answer
  const keys = differingReads(entry, result)
  const [key] = keys
  if (key !== undefined) {
    const found = result.reads.get(key)
    const reportedValue = reads !== undefined && Object.hasOwn(reads, key) ? reads[key] : undefined
    const difference = `reads ${shown(found === undefined ? undefined : toJson(found))} from ${show(key)}, not ${shown(reportedValue)}`
    return { type: 'other', keys, difference }
  }
  const cause = isCertain(entry) ? [] : null
  if (result.status !== operation.outcome) {
    return { type: 'other', keys: cause, difference: `is ${result.status}, not ${operation.outcome}` }
  }
  if (value !== undefined && !matchesJson(result.value, value)) {
    return { type: 'other', keys: cause, difference: `returns ${show(toJson(result.value))}, not ${show(value)}` }
  }
  return { type: 'same', writes: result.writes }
}

/** Runs a program on `state` and returns its writes. A program that fails has no writes. */
export function writesOf(entry: Entry, state: ProgramView): ReadonlyMap<string, Written> {
  const result = execute(entry, state)
  return typeof result === 'string' ? NO_WRITES : result.writes
}

function execute({ program, parameters }: Entry, state: ProgramView): RunResult | string {
  try {
    // Disable the cost limit, because the server may have been configured with a higher limit than the default.
    return program.run(state, parameters, { costMax: Number.POSITIVE_INFINITY })
  } catch (error) {
    if (error instanceof LanguageError) return error.message
    throw error
  }
}

function differingReads({ operation }: Entry, { reads }: RunResult): readonly string[] {
  const reportedReads = operation.answer.reads
  if (reportedReads === undefined) return []
  const keys: string[] = []
  for (const [key, value] of reads) {
    if (!Object.hasOwn(reportedReads, key) || !matchesJson(value, reportedReads[key])) keys.push(key)
  }
  for (const key of Object.keys(reportedReads)) if (!reads.has(key)) keys.push(key)
  return keys
}

function shown(value: Json | undefined): string {
  return value === undefined ? 'nothing' : show(value)
}

const NO_WRITES: ReadonlyMap<string, Written> = new Map()
