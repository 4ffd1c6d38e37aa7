import type { Declaration, Field } from '../ast.ts'
import { compileResult } from '../compile/calls.ts'
import type { Facts } from '../compile/check.ts'
import { compileBlock, END } from '../compile/compile.ts'
import type { Routine } from '../compile/evaluate.ts'
import { abbreviate } from '../diagnostics/abbreviate.ts'
import { tokenOffsets } from '../diagnostics/blame.ts'
import { suggestion } from '../diagnostics/suggestion.ts'
import { TokenError } from '../errors.ts'
import { definitionOf, hasLayout, parseDefinition } from '../indexes/definition.ts'
import type { IndexGap } from '../indexes/gaps.ts'
import { parseKey } from '../key-parts.ts'
import type { Frame } from '../runtime/frame.ts'
import { formatLine, positionAt } from '../source.ts'
import type { Value } from '../value.ts'
import type { Spend } from '../value-operations.ts'
import { type CheckedProgram, checkModule, transactionFacts } from './check.ts'
import { conform, type Expectation } from './conform.ts'
import { defaultOf, isOmittable } from './defaults.ts'
import { predictKeys } from './predict-keys.ts'
import type { ResolvedModule } from './resolve.ts'
import { formatType } from './signature.ts'

type Arguments = ReadonlyMap<string, Value>

/**
 * A module compiled to run as a transaction. The module must export exactly one program, which serves as the entry
 * point. Methods throw a TokenError on failure.
 */
export class EntryPoint {
  /** The qualified name, such as `bank.transfer`. */
  readonly name: string
  readonly facts: Facts
  readonly #program: CheckedProgram
  readonly #helpers: readonly Declaration[]
  readonly #routine: Routine
  /** What to report for each declared unique index, if the store does not enforce it. */
  readonly #uniqueIndexes: readonly IndexGap[]
  readonly #parameters: readonly (Expectation & Field)[]

  constructor(module: ResolvedModule) {
    const exported = checkModule(module).filter(({ declaration }) => declaration.isExported)
    const [program, second] = exported
    if (program === undefined || second !== undefined) {
      const problem = `a module can be run directly only if it exports one program, but this one exports ${exported.length}`
      const advice = second === undefined ? '' : '; use decree-client types or deploy'
      throw new TokenError('syntax_error', problem + advice, second?.declaration.at ?? module.at)
    }
    this.name = `${module.name}.${program.declaration.name}`
    this.facts = transactionFacts(program)
    this.#program = program
    this.#helpers = module.programs.filter(({ isExported }) => !isExported)
    this.#routine = compileRoutine(program, new Map())
    this.#uniqueIndexes = [...module.indexes.values()]
      .filter(({ isUnique }) => isUnique)
      .map((each) => ({
        cause: 'unready',
        index: { name: `${module.name}.${each.name}`, text: definitionOf(each) },
        at: each.at,
      }))
    this.#parameters = program.declaration.parameters.map((field) => ({
      ...field,
      subject: `the argument ${abbreviate(field.name)}`,
      parameter: field.name,
      undeclared: 'reject',
    }))
  }

  /** Throws a TokenError if a required argument is missing or an unknown argument is given. */
  checkNames(given: Arguments): void {
    for (const parameter of this.#parameters) {
      const { name, type, subject, at } = parameter
      if (given.has(name) || isOmittable(parameter)) continue
      throw new TokenError('missing_parameter', `${subject} of type ${abbreviate(formatType(type))} is missing`, at)
    }
    const names = this.facts.parameterNames
    for (const name of given.keys()) {
      if (names.has(name)) continue
      throw new TokenError(
        'unknown_parameter',
        `unexpected argument ${abbreviate(name)}${suggestion(name, names)}`,
        undefined,
      ).withParameter(name)
    }
  }

  /** Checks the types of the arguments, and returns their values in the order of the parameters. */
  checkTypes(given: Arguments, spend: Spend): Value[] {
    return this.#parameters.map((parameter) =>
      conform(given.get(parameter.name) ?? defaultOf(parameter), parameter, spend),
    )
  }

  readonly perform = (frame: Frame): void => {
    const value = this.#routine.run(frame, this.checkTypes(frame.parameters, frame.spend))
    frame.end(value, false, this.#program.declaration.at)
    if (this.#uniqueIndexes.length > 0) this.#reportUnenforced(frame)
  }

  #reportUnenforced({ transaction }: Frame): void {
    const unready = this.#uniqueIndexes.filter(({ index }) => transaction.indexes.find(index.text)?.state !== 'ready')
    if (unready.length === 0) return
    const written = [...transaction.writes].filter(([, { value }]) => value !== null).map(([key]) => parseKey(key))
    for (const gap of unready) {
      const definition = parseDefinition(gap.index.text)
      if (written.some((parts) => hasLayout(parts, definition))) transaction.reportGap(gap)
    }
  }

  /**
   * Predicts which keys the program will access with these arguments, so that the keys can be prefetched. Does not read
   * the store.
   */
  knownKeys(given: Arguments, literals: readonly Value[]): readonly string[] {
    const args = this.#parameters.map(({ name }) => given.get(name))
    return predictKeys(this.#program, args, literals)
  }

  /**
   * Prefixes an error's message with this program's name and the chain of calls. A warning has no chain, so its prefix
   * names only the helper program that contains the token.
   */
  prefixWithName({ message, at, calls }: TokenError, text: string): string {
    if (calls.length > 0) {
      const offsets = tokenOffsets(text)
      const chain = calls.map(
        (call) => `, in ${call.name} (called at ${formatLine(positionAt(text, offsets[call.at] ?? 0))})`,
      )
      return `${this.name}${chain.join('')}: ${message}`
    }
    const helper = this.#helpers.find((each) => at !== undefined && each.at <= at && at <= each.end)
    return `${this.name}${helper === undefined ? '' : `, in ${helper.name}`}: ${message}`
  }
}

/** Compiles a program and every program that it calls. Adds the results to `routines`. */
function compileRoutine(
  { declaration, facts, callees, keys, indexes }: CheckedProgram,
  routines: Map<string, Routine>,
): Routine {
  for (const [name, callee] of callees) if (!routines.has(name)) compileRoutine(callee, routines)
  const perform = compileBlock(declaration.body, { ...facts, routines, keys, indexes, declaration })
  const withoutReturn = compileResult(() => null, declaration, declaration.end)
  const run: Routine['run'] = (frame, args) => {
    const { variables, owned } = frame
    // Parameters occupy the first variable slots, so the argument array can serve as the callee's variable array.
    frame.variables = args
    frame.owned = []
    const value = perform(frame) === END ? frame.value : withoutReturn(frame)
    frame.variables = variables
    frame.owned = owned
    return value
  }
  const routine = { declaration, run, slots: facts.variables.size + facts.localCount }
  routines.set(declaration.name, routine)
  return routine
}
