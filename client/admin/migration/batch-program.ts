import { hash } from 'node:crypto'
import { borrow, declarationsOf } from '../../../lang/module/borrow.ts'
import { variablesOf } from '../../../lang/module/constants.ts'
import { parseIncrementally } from '../../../lang/parse/incremental.ts'
import { scan } from '../../../lang/parse/scan.ts'
import { offsetAt, type Position, positionAt, withoutPosition, withPosition } from '../../../lang/source.ts'
import { MIGRATION_PROGRAM } from '../../../proto/wire/modules.ts'
import { invalid } from '../../arguments.ts'
import { DecreeError } from '../../errors.ts'
import { convertLanguageErrors, format } from '../../program/tools.ts'
import { compile, compileChecked, normalizeSource } from '../modules/compile.ts'

/** The default prefix of the keys that record progress. Migrations never visit these keys. */
export const PROGRESS_PREFIX = 'migration/'
const LIST_SUFFIX = '#keys/'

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
  /** The current pass over the prefix. A migration that 0.3.0 began only visits, and lacks this field and the following ones. */
  readonly pass?: 'list' | 'visit' | 'count'
  /** The last key that was listed or counted. */
  readonly cursor?: string | null
  /** The number of chunks in the list of keys, and the current chunk. Absent if there is no list. */
  readonly chunks?: number
  readonly chunk?: number
  /** The number of new keys that the last pass has found. */
  readonly counted?: number
  /** The number of keys that were visited before the first batch in which the program wrote. */
  readonly unwritten?: number
}

/** Returns the key of the chunk that the next batch writes or reads. `at` is the progress key. */
export function chunkKey(at: string, { pass, chunks = 0, chunk = 0 }: MigrationState): string {
  return at + LIST_SUFFIX + (pass === 'list' ? chunks : chunk)
}

/** Stops a batch if another copy of the migration has advanced. The caller continues from the returned state. */
const CHECK_STATE = 'stored = get at; if stored != state { return stored; }'

/**
 * Without creation revisions, an overwritten key may be an old record or a converted one that has moved. Such a store
 * therefore lists its keys before the first conversion, which does not depend on the order of revisions.
 */
const LIST = `
  if state.pass == "list" {
    if !needsList || state.after != null {
      state.pass = "visit"; state.chunks = null;
    } else {
      names = {}; last = state.cursor; state.chunks = state.chunks ?? 0;
      for pair in scan (state.prefix) after last limit size {
        last = pair[0]; found += 1;
        if !starts(last, listAt) { names[last] = true; }
      }
      if names != {} { put chunkAt {names: names, last: last}; state.chunks += 1; }
      state.cursor = last;
      if found < size { state.pass = "visit"; }
    }
    put at state;
    return state;
  }`

/**
 * Keys can also be created before the position of the visiting pass, so a last pass counts the new keys again. That
 * pass deletes the list, including any further chunks that an abandoned run has left.
 */
const ADVANCE = `
  if isCounting && isChunkDone { delete chunkAt; }
  if state.finished && isCounting && isListed {
    for pair in scan (listAt) limit 1 { delete (pair[0]); state.finished = false; }
  }
  if state.finished && isCounting && state.counted > state.skipped { state.skipped = state.counted; }
  if state.finished && !isCounting {
    state.finished = false; state.pass = "count"; state.cursor = null; state.chunk = 0; state.counted = 0;
  }
  put at state;`

export const PERMANENT =
  'the program removes an expiry time or owner. To keep it, write `put … ttl keep`. To remove it, use migrate --allow-permanent, or the option allowPermanent'

const AMBIGUOUS =
  'version 0.3.0 began this migration, so this key may be converted already; convert it if necessary, then delete it and write it again'

/**
 * The program reads each key again, because the call for an earlier key may have changed or deleted it. The loop counts
 * in a variable, because each assignment to a field copies the state.
 */
const batchText = (name: string, isStored: boolean, allowsPermanent: boolean) => `
export program ${MIGRATION_PROGRAM}(at: string, state: any, hash: string, size: int, chunkAt: string) {
  ${isStored ? CHECK_STATE : ''}
  start = state.start; found = 0; visited = 0; listAt = at + "${LIST_SUFFIX}"; state.hash = hash;
  needsList = ${isStored ? 'entry(at).created == null' : 'false'};
  ${isStored ? LIST : ''}
  isListed = state.chunks != null && state.pass != "list"; isCounting = state.pass == "count";
  chunk = null;
  if isListed && (state.chunk ?? 0) < state.chunks {
    chunk = get chunkAt;
    if chunk == null { abort chunkAt + " was deleted"; }
  }
  last = state.after;
  if isCounting { last = state.cursor; }
  for scanned, ignored in scan (state.prefix) after last limit size {
    if chunk != null && scanned > chunk.last { break; }
    last = scanned; found += 1; old = entry(last);
    if old == null || last == at || starts(last, listAt) || starts(last, "${PROGRESS_PREFIX}") { continue; }
    isNew = (start != null && (old.created ?? 0) > start) || (isListed && (chunk == null || chunk.names[last] == null));
    if isCounting { if isNew { state.counted += 1; } continue; }
    if isNew { state.skipped += 1; continue; }
    if needsList && !isListed && old.created == null && old.revision > start { abort "${AMBIGUOUS}"; }
    ${name}(last, old.value);
    visited += 1;
    if (old.expires ?? old.owner) == null { continue; }
    current = entry(last);
    if current != null && (current.expires ?? current.owner) == null {
      ${isStored && !allowsPermanent ? `abort "${PERMANENT}";` : 'state.madePermanent += 1;'}
    }
  }
  state.keys += visited;
  if isCounting { state.cursor = last; } else { state.after = last; }
  state.finished = chunk == null && found < size; isChunkDone = chunk != null && found < size;
  if isChunkDone { state.chunk = (state.chunk ?? 0) + 1; }
  ${isStored ? ADVANCE : ''}
  return state;
}`

/** A program, key or index with one of these names would replace a function that the batch calls. */
const RESERVED_NAMES = ['entry', 'starts', MIGRATION_PROGRAM]

export type BatchProgram = Awaited<ReturnType<typeof compileBatch>>

/** Appends a program that runs a batch to a migration's module. Throws a `DecreeError` if the module is unsuitable. */
export async function compileBatch(
  source: string,
  isDryRun: boolean,
  {
    module: shared,
    allowPermanent = false,
  }: { readonly module?: string | undefined; readonly allowPermanent?: boolean | undefined } = {},
) {
  const own = normalizeSource(source)
  const { whole, locate } = await borrowDeclarations(own, shared === undefined ? undefined : normalizeSource(shared))
  const module = await compileChecked(whole, 'run').catch(async (thrown: unknown) => {
    const error = DecreeError.from(thrown)
    // An unfinished migration fails at an appended declaration. Parsing it alone throws the right error.
    if (error.code === 'syntax_error' && whole !== own) await format(own)
    const { message, position } = error.position ? locate(error.message, error.position) : error
    const notes = error.notes?.map((note) => ({ ...note, ...locate(note.message, note.position) }))
    throw new DecreeError(error.code, message, { ...error, position, notes, cause: error.cause })
  })
  const [program, second] = module.programs
  if (second !== undefined || program?.parameters.length !== 2) {
    const example = 'export program upgrade(name: string, value: any) { … }'
    throw invalid(`a migration must export one program that takes a key and its value, as in: ${example}`)
  }
  const { name, text, canWrite } = program
  const isStored = canWrite && !isDryRun
  checkConstants(text)
  return {
    module: module.name,
    hash: hash('sha256', text),
    canWrite,
    /** The string literals, including those of the borrowed declarations. */
    strings: scan(text).literals.filter((each) => typeof each === 'string'),
    /** Whether the batches record their progress. */
    isStored,
    text: withoutExport(text) + batchText(name, isStored, allowPermanent),
    /** Names the key in a batch's error, and removes the references to the appended program. */
    failureAt(key: string, error: DecreeError): DecreeError {
      const { message: located, position } =
        error.position && offsetAt(text, error.position) !== undefined
          ? locate(error.message, error.position)
          : { message: withoutPosition(error.message), position: undefined }
      const why = located.replace(new RegExp(`${MIGRATION_PROGRAM}(, in ${name} \\(called at .*?[ :]\\d+\\))?`), name)
      const message = `the migration stopped at the key ${JSON.stringify(key)}: ${why}`
      return new DecreeError(error.code, message, { subject: key, position, logs: error.logs, cause: error })
    },
  }
}

/**
 * Appends the declarations of `shared` that `own` mentions and does not declare. `locate` moves a position in an appended
 * declaration to its place in `shared`.
 */
async function borrowDeclarations(own: string, shared: string | undefined) {
  if (shared === undefined)
    return { whole: own, locate: (message: string, position: Position) => ({ message, position }) }
  await compile(shared).catch((error: unknown) => {
    throw invalid(`the module with the keys and types does not compile: ${DecreeError.from(error).message}`)
  })
  const declared = convertLanguageErrors(() => declarationsOf(own))
  const variables = variableNamesOf(own)
  const offered = declarationsOf(shared).filter(
    ({ kind, name }) => declared.every((each) => each.name !== name) && !(kind === 'const' && variables.has(name)),
  )
  const mentioned = declared.flatMap(({ words }) => words)
  let whole = own
  const places = borrow(offered, mentioned).map(({ from, to }) => {
    const start = whole.length + 1
    whole += `\n${shared.slice(from, to)}`
    return { start, from }
  })
  const locate = (message: string, position: Position) => {
    const offset = offsetAt(whole, position) ?? 0
    const place = places.findLast(({ start }) => start <= offset)
    if (place === undefined) return { message, position }
    const original = positionAt(shared, place.from + offset - place.start)
    const sentence = `${withoutPosition(message.split('\n')[0] ?? '')}, in the module with the keys and types`
    return { message: withPosition(sentence, original), position: original }
  }
  return { whole, locate }
}

/** Throws if a constant has the name of a variable of the batch. A dry run rejects the same names as a real run. */
function checkConstants(text: string): void {
  const constants = declarationsOf(text).filter(({ kind }) => kind === 'const')
  if (constants.length === 0) return
  const variables = variableNamesOf(`module batch; ${batchText('convert', true, true)}`)
  const clash = constants.find(({ name }) => variables.has(name))
  if (clash)
    throw invalid(`a migration cannot use a constant named ${clash.name}; rename it, for example in upper case`)
}

/** Turns the exported program into a helper. Every token keeps its line and column. */
function withoutExport(text: string): string {
  let result = text
  for (const { kind, name, from, hasModifier } of declarationsOf(text)) {
    if (kind !== 'type' && RESERVED_NAMES.includes(name))
      throw invalid(`a migration cannot contain ${kind === 'index' ? 'an' : 'a'} ${kind} named ${name}; rename it`)
    if (kind === 'program' && hasModifier) result = text.slice(0, from) + text.slice(from).replace('export', '      ')
  }
  return result
}

/** Returns the names of the variables in a module's programs, or none if the module has a syntax error. */
function variableNamesOf(text: string): ReadonlySet<string> {
  const outcome = parseIncrementally(scan(text).shape)
  const programs = outcome.type === 'tree' && outcome.tree.type === 'module' ? outcome.tree.programs : []
  return new Set(programs.flatMap(variablesOf).map(({ name }) => name))
}
