/** The words that name a type in a signature. */
export const typeWords: ReadonlySet<string> = new Set(['string', 'int', 'float', 'bool', 'bytes', 'any'])

/** A program declaration in a module. It may be incomplete, because the user may still be typing. */
interface OutlinedProgram {
  readonly name: string
  readonly isExported: boolean
  readonly parameters: string[]
  /** The source offset of the program's name. */
  readonly start: number
}

/** Tracks a module's declarations one token at a time. Unlike the parser, it accepts incomplete and invalid source. */
export class Outline {
  readonly programs: OutlinedProgram[] = []
  /**
   * The part of the module that the next token belongs to. `top` means between declarations, and `name` means directly
   * after the keyword `program`.
   */
  place: 'header' | 'top' | 'name' | 'signature' | 'body' = 'header'
  /** The open brackets, outermost first. */
  #brackets = ''
  #previous = ''
  #isExported = false

  /** Whether the next token begins a type. */
  get expectsType(): boolean {
    return this.place === 'signature' && (this.#previous === ':' || this.#previous === '[')
  }

  /** Adds the next token, which begins at the offset `start`. */
  add(token: string, start: number): void {
    if ('([{'.includes(token)) this.#brackets += token
    else if (')]}'.includes(token)) this.#brackets = this.#brackets.slice(0, -1)
    switch (this.place) {
      case 'header':
        if (token === ';') this.place = 'top'
        break
      case 'top':
        this.#isExported = this.#previous === 'export'
        if (token === 'program') this.place = 'name'
        break
      case 'name':
        this.programs.push({ name: token, isExported: this.#isExported, parameters: [], start })
        this.place = 'signature'
        break
      case 'signature':
        if (token === ':' && this.#brackets === '(') this.programs.at(-1)?.parameters.push(this.#previous)
        if (token === '{' && this.#brackets === '{' && !this.expectsType) this.place = 'body'
        break
      case 'body':
        if (this.#brackets === '') this.place = 'top'
    }
    this.#previous = token
  }
}
