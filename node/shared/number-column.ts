const CHUNK_BITS = 12
const CHUNK_LENGTH = 2 ** CHUNK_BITS

/**
 * An array of up to 2³² numbers, all of which are initially 0. It lies outside the JavaScript heap and grows in chunks, so
 * neither growth nor a garbage collection takes longer when it is large.
 */
export class NumberColumn {
  readonly #chunks: (Float64Array | undefined)[] = []

  get(index: number): number {
    return this.#chunks[index >>> CHUNK_BITS]?.[index & (CHUNK_LENGTH - 1)] ?? 0
  }

  set(index: number, value: number): void {
    const chunk = this.#chunks[index >>> CHUNK_BITS] ?? new Float64Array(CHUNK_LENGTH)
    this.#chunks[index >>> CHUNK_BITS] = chunk
    chunk[index & (CHUNK_LENGTH - 1)] = value
  }
}
