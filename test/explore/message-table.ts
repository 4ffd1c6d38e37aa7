import type { Message } from '../../node/core/index.ts'
import { type Hash, hashOf } from './hash.ts'
import { indexOf, NAMES, RENAMED } from './names.ts'
import { messageText } from './texts.ts'

/** Interns every message seen and assigns it a numeric id. */
export class MessageTable {
  readonly #all: Message[] = []
  readonly #to: number[] = []
  /**
   * The message hashes, with one array for each permutation of the node names. The 64-bit hash of message n is stored
   * in two halves, at indexes 2n and 2n + 1.
   */
  readonly #hashes: number[][] = RENAMED.map(() => [])
  readonly #byText = new Map<string, number>()

  get size(): number {
    return this.#all.length
  }

  intern(message: Message): number {
    const text = messageText(message, NAMES)
    const known = this.#byText.get(text)
    if (known !== undefined) return known
    const number = this.#all.length
    this.#all.push(message)
    this.#to.push(indexOf(message.to))
    for (const [renaming, names] of RENAMED.entries()) {
      const { high, low } = hashOf(messageText(message, names))
      this.#hashes[renaming]?.push(high, low)
    }
    this.#byText.set(text, number)
    return number
  }

  at(number: number): Message {
    return this.#all[number] as Message
  }

  /** Returns the index of the node to which the given message is addressed. */
  to(number: number): number {
    return this.#to[number] as number
  }

  /** Hashes a set of messages, given their ids. `renaming` selects the permutation of node names to apply first. */
  hashOfAll(messageIds: readonly number[], renaming: number): Hash {
    const hashes = this.#hashes[renaming] as number[]
    let high = 0
    let low = 0
    for (const messageId of messageIds) {
      high = (high + (hashes[2 * messageId] as number)) | 0
      low = (low + (hashes[2 * messageId + 1] as number)) | 0
    }
    return { high, low }
  }
}
