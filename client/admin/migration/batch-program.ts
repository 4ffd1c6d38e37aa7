import { hash } from 'node:crypto'
import { scan } from '../../../lang/parse/scan.ts'
import { invalid } from '../../arguments.ts'
import { DecreeError } from '../../errors.ts'
import { compileChecked, normalizeSource } from '../modules/modules.ts'

/** The default prefix of the keys that record progress. Migrations never visit these keys. */
export const PROGRESS_PREFIX = 'migration/'
const BATCH = 'migrationBatch'

/** The value of a migration's progress key. A batch receives the current state and returns the next one. */
export type MigrationState = {
  readonly prefix: string
  /** The hash of the program that ran the latest batch. */
  readonly hash: string
  /** The revision at which the migration started. Later keys are skipped. Null if the migration stores nothing. */
  readonly start: number | bigint | null
  /** The last key that was visited or skipped. */
  readonly after: string | null
  readonly finished: boolean
  readonly keys: number
  readonly skipped: number
  readonly madePermanent: number
}

/** Stops a batch if another copy of the migration has advanced. The caller continues from the returned state. */
const CHECK_STATE = 'stored = get at; if stored != state { return stored; }'

/** The program reads each key again, because the call for an earlier key may have changed or deleted it. */
const batchText = (name: string, isStored: boolean) => `
export program ${BATCH}(at: string, state: any, hash: string, size: int) {
  ${isStored ? CHECK_STATE : ''}
  last = state.after; start = state.start; found = 0; visited = 0;
  for pair in scan (state.prefix) after last limit size {
    last = pair[0]; found += 1; old = entry(last);
    if old == null || last == at || starts(last, "${PROGRESS_PREFIX}") { continue; }
    if start != null && (old.created ?? 0) > start { state.skipped += 1; continue; }
    ${name}(last, old.value);
    visited += 1;
    if (old.expires ?? old.owner) == null { continue; }
    current = entry(last);
    if current != null && (current.expires ?? current.owner) == null { state.madePermanent += 1; }
  }
  state.after = last; state.keys += visited; state.finished = found < size; state.hash = hash;
  ${isStored ? 'put at state;' : ''}
  return state;
}`

/** A program with one of these names would replace a function that the batch calls. */
const RESERVED_NAMES = ['entry', 'starts', BATCH]

export type BatchProgram = Awaited<ReturnType<typeof compileBatch>>

/** Appends a program that runs a batch to a migration's module. Throws a `DecreeError` if the module is unsuitable. */
export async function compileBatch(source: string, isDryRun: boolean) {
  const module = await compileChecked(normalizeSource(source), 'run')
  const [program, second] = module.programs
  if (second !== undefined || program?.parameters.length !== 2) {
    const example = 'export program upgrade(name: string, value: any) { … }'
    throw invalid(`a migration must export one program that takes a key and its value, as in: ${example}`)
  }
  const { name, text, canWrite } = program
  const isStored = canWrite && !isDryRun
  const lines = text.split('\n').length
  return {
    module: module.name,
    hash: hash('sha256', text),
    canWrite,
    /** Whether the batches record their progress. */
    isStored,
    text: withoutExport(text) + batchText(name, isStored),
    /** Names the key in a batch's error, and removes the references to the appended program. */
    failureAt(key: string, error: DecreeError): DecreeError {
      const position = (error.position?.line ?? 0) <= lines ? error.position : undefined
      const why = error.message
        .replace(new RegExp(`${BATCH}(, in ${name} \\(called at line \\d+\\))?`), name)
        .replace(/ \(line \d+, column \d+\)/, position === undefined ? '' : '$&')
      const message = `the migration stopped at the key ${JSON.stringify(key)}: ${why}`
      return new DecreeError(error.code, message, { subject: key, position, cause: error })
    },
  }
}

/** Turns the exported program into a helper. Every token keeps its line and column. */
function withoutExport(text: string): string {
  const tokens: { readonly start: number; readonly word: string }[] = []
  scan(text, { token: (start, end) => tokens.push({ start, word: text.slice(start, end) }) })
  let [depth, result] = [0, text]
  for (const [index, { start, word }] of tokens.entries()) {
    depth += Number(word === '{') - Number(word === '}')
    if (depth > 0) continue
    const next = tokens[index + 1]?.word ?? ''
    if (word === 'program' && RESERVED_NAMES.includes(next))
      throw invalid(`a migration cannot contain a program named ${next}; rename it`)
    if (word === 'export' && next === 'program')
      result = text.slice(0, start) + ' '.repeat(word.length) + text.slice(start + word.length)
  }
  return result
}
