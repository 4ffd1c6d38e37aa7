import { DECLARATIONS } from '../parse/declarations.ts'

/** The words that name a type in a signature. */
export const typeWords: ReadonlySet<string> = new Set(['string', 'int', 'float', 'bool', 'bytes', 'any'])

/** A program declaration in a module. It may be incomplete, because the user may still be typing. */
interface OutlinedProgram {
  readonly name: string
  readonly isExported: boolean
  /** The variables with a declared type. */
  readonly variables: string[]
  readonly parameters: string[]
  /** The source offset of the program's name. */
  readonly start: number
}

/** Tracks a module's declarations one token at a time. Unlike the parser, it accepts incomplete and invalid source. */
export class Outline {
  readonly programs: OutlinedProgram[] = []
  readonly constants: string[] = []
  /** The named types. */
  readonly types: string[] = []
  /** The names of the declared keys. */
  readonly keys: string[] = []
  readonly indexes: string[] = []
  readonly countedIndexes: string[] = []
  /**
   * The part of the module that the next token belongs to. `top` means between declarations, and `name` means directly
   * after the keyword `program`, `key` or `index`. `type` is the rest of a type or key declaration, and `variable` is the
   * type of a variable. `of` follows the name of an index, and `index` is the rest of its declaration.
   * `const` is the rest of a constant's declaration.
   */
  place: 'header' | 'top' | 'name' | 'signature' | 'body' | 'type' | 'const' | 'variable' | 'of' | 'index' = 'header'
  /** The open brackets, outermost first. A block is recorded as `;`, to tell it from a map. */
  #brackets = ''
  #previous = ''
  /** The number of tokens in the current statement. */
  #statementTokens = 0
  #isInPut = false
  #isExported = false
  /** The number of brackets around the current default, or 0 outside of one. */
  #defaultDepth = 0
  /** The number of complete lists in the current index declaration. */
  #indexLists = 0

  /** The clause of an index declaration that the next token can begin. */
  get indexClause(): string | undefined {
    return this.place === 'index' && this.#previous === ')' ? ['count', 'sum'][this.#indexLists - 1] : undefined
  }

  /** Whether the next token begins a type. */
  get expectsType(): boolean {
    if (this.isInDefault || !['signature', 'type', 'variable'].includes(this.place)) return false
    return [':', '[', '|', '&', '='].includes(this.#previous)
  }

  /** Whether the next token belongs to the default of a field or a parameter. */
  get isInDefault(): boolean {
    return this.#defaultDepth > 0
  }

  /** Adds the next token, which begins at the offset `start`. */
  add(token: string, start: number): void {
    const isBlock =
      token === '{' &&
      /[\w)\]}"']$/.test(this.#previous) &&
      !['in', 'return', 'abort'].includes(this.#previous) &&
      !this.#isInPut
    const isBoundary = token === ';' || isBlock || (token === '}' && this.#brackets.endsWith(';'))
    this.#statementTokens = isBoundary ? 0 : this.#statementTokens + 1
    this.#isInPut = this.#statementTokens <= 1 ? token === 'put' : this.#isInPut
    if ('([{'.includes(token)) this.#brackets += isBlock ? ';' : token
    else if (')]}'.includes(token)) this.#brackets = this.#brackets.slice(0, -1)
    const depth = this.#brackets.length
    if (depth < this.#defaultDepth || (depth === this.#defaultDepth && ',;'.includes(token))) this.#defaultDepth = 0
    if (token === '=' && ['signature', 'type'].includes(this.place)) this.#defaultDepth = depth
    switch (this.place) {
      case 'header':
      case 'index':
        if (token === 'count' && token === this.indexClause) this.countedIndexes.push(...this.indexes.slice(-1))
        if (token === ')') this.#indexLists += 1
        if (token === ';') this.place = 'top'
        break
      case 'top':
        this.#isExported = this.#previous === 'export'
        if (DECLARATIONS.some(({ kind }) => kind === token))
          this.place = token === 'type' || token === 'const' ? token : 'name'
        break
      case 'of':
        this.#indexLists = 0
        this.place = token === ';' ? 'top' : 'index'
        break
      case 'type':
      case 'const':
        if (token === '=' && depth === 0) (this.place === 'type' ? this.types : this.constants).push(this.#previous)
        if (token === ';') this.place = 'top'
        break
      case 'variable':
        if (token === '=' || token === ';') this.place = 'body'
        break
      case 'name':
        if (this.#previous === 'key') this.keys.push(token)
        else if (this.#previous === 'index') this.indexes.push(token)
        else this.programs.push({ name: token, isExported: this.#isExported, variables: [], parameters: [], start })
        this.place = this.#previous === 'key' ? 'type' : this.#previous === 'index' ? 'of' : 'signature'
        break
      case 'signature':
        if (token === ':' && this.#brackets === '(') this.programs.at(-1)?.parameters.push(this.#previous)
        if (token === '{' && this.#brackets.length === 1 && !this.expectsType) {
          this.place = 'body'
          this.#statementTokens = 0
        }
        break
      case 'body':
        if (this.#brackets === '') this.place = 'top'
        else if (token === ':' && this.#statementTokens === 2) {
          this.place = 'variable'
          this.programs.at(-1)?.variables.push(this.#previous)
        }
    }
    this.#previous = token
  }
}
