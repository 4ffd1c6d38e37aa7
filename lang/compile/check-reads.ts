// The rules for the clauses of scans, and for the values that an index takes. Each function throws a TokenError.
import type { CallExpression, DeclaredIndex, Scan, Step } from '../ast.ts'
import { TokenError } from '../errors.ts'
import { formatIndex } from '../module/signature.ts'

export function checkClauses(
  { prefix, isPage, yields, offset, limit, at }: Scan,
  index: DeclaredIndex | undefined,
): void {
  if ((isPage || offset) && limit === null) reject(`${isPage ? 'page' : 'offset'} needs a limit, as in limit 50`, at)
  if (offset && index === undefined)
    reject('offset needs an index of a module, which can skip records without reading them', prefix.at)
  if (yields === 'groups' && index?.count === undefined)
    reject('groups needs an index that is declared with count(…)', prefix.at)
}

export function checkDeletable({ isPage, yields, offset, at }: Scan): void {
  if (isPage) reject('a page cannot be deleted; use delete scan', at)
  if (yields || offset) reject(`delete scan cannot have ${yields ?? 'an offset'}`, at)
}

/** `bounded` is the number of values in the longer bound. */
export function checkIndexRange(
  index: DeclaredIndex,
  call: CallExpression,
  { yields, after, isPage }: Scan,
  bounded: number,
): void {
  const scanned = yields === 'groups' ? groupsOf(index) : index
  const given = call.args.length + bounded
  const most = scanned.columns.length
  if (given > most) {
    const problem = `takes at most ${most} value${most === 1 ? '' : 's'}, not ${given}${bounded > 0 ? ', including those of from and to' : ''}`
    reject(`${formatIndex(scanned)}${scanned === index ? '' : ' groups'} ${problem}`, call.at)
  }
  if (after !== null && !isPage) reject('a scan of an index cannot continue after a key; use page', after.at)
}

/** Whether the steps after a call of an index are `.count` or `.sum`. Throws if the index lacks that total. */
export function isTotal(index: DeclaredIndex, { args, at }: CallExpression, [step, next]: readonly Step[]): boolean {
  if (step?.type !== 'member' || next !== undefined || (step.name !== 'count' && step.name !== 'sum')) return false
  const group = formatIndex({ ...index, name: 'count', columns: index.columns.slice(0, args.length) })
  const clauses = step.name === 'sum' ? `${group} sum(field)` : group
  if (index[step.name] === undefined)
    reject(`${index.name} keeps no ${step.name}; end its declaration with ${clauses}`, at)
  if (args.length !== index.count?.length)
    reject(
      `write ${formatIndex(groupsOf(index))}.${step.name} with exactly these values, or declare another index with ${clauses}`,
      at,
    )
  return true
}

function groupsOf(index: DeclaredIndex): DeclaredIndex {
  return { ...index, columns: index.columns.slice(0, index.count?.length) }
}

function reject(sentence: string, at: number): never {
  throw new TokenError('syntax_error', sentence, at)
}
