const CHUNK_LENGTH = 65_536

/** An append-only list that can hold millions of numbers. It grows in chunks, so existing elements are never copied. */
export class NumbersLog {
  #chunks: Float64Array[] = []
  #last = new Float64Array(0)
  #used = 0

  push(value: number): void {
    if (this.#used === this.#last.length) {
      this.#last = new Float64Array(CHUNK_LENGTH)
      this.#chunks.push(this.#last)
      this.#used = 0
    }
    this.#last[this.#used++] = value
  }

  /** Returns all numbers and clears the list. */
  take(): Float64Array {
    const taken = concatenate([...this.#chunks.slice(0, -1), this.#last.subarray(0, this.#used)])
    this.#chunks = []
    this.#last = new Float64Array(0)
    this.#used = 0
    return taken
  }
}

/** Concatenates the arrays. */
export function concatenate(pieces: readonly Float64Array[]): Float64Array {
  const all = new Float64Array(pieces.reduce((length, piece) => length + piece.length, 0))
  let at = 0
  for (const piece of pieces) {
    all.set(piece, at)
    at += piece.length
  }
  return all
}
