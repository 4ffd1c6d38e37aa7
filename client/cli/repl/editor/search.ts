import type { Draft } from './draft.ts'
import type { Keystroke } from './keyboard.ts'

/** An incremental history search (Ctrl-R). The current match replaces the text at the prompt. */
export class Search {
  readonly #entries: readonly string[]
  readonly #draft: Draft
  readonly #original: string
  #query = ''
  #index = -1
  #hasFailed = false

  /** `entries` is the history, newest first. */
  constructor(entries: readonly string[], draft: Draft) {
    this.#entries = entries
    this.#draft = draft
    this.#original = draft.text
  }

  get hint(): string {
    return `${this.#hasFailed ? 'no match in' : 'search'} history: ${this.#query}_`
  }

  /**
   * Handles a keystroke. A result of `accepted` means that the keystroke ended the search. The caller must then process
   * the same keystroke as normal editor input.
   */
  press({ name, text }: Keystroke): 'searching' | 'cancelled' | 'accepted' {
    if (name === 'ctrl-r') this.#find(this.#query, this.#index + 1)
    else if (name === 'backspace') this.#find(this.#query.replace(/.$/su, ''), 0)
    else if (text !== '') this.#find(this.#query + text, this.#index)
    else if (name === 'ctrl-c' || name === 'ctrl-g') {
      this.#draft.set(this.#original)
      return 'cancelled'
    } else {
      if (name === 'return') this.#draft.cursor = this.#draft.text.length
      return 'accepted'
    }
    return 'searching'
  }

  #find(query: string, from: number): void {
    const index = this.#entries.findIndex((entry, at) => at >= from && entry.includes(query))
    const match = this.#entries[index]
    this.#query = query
    this.#hasFailed = match === undefined
    if (match === undefined) return
    this.#index = index
    this.#draft.set(match, match.indexOf(query))
  }
}
