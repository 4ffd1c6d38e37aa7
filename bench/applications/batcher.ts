import type { Transfer } from './driver.ts'

/** Collects concurrent transfers into lists, as an application would that batches its calls by hand. */
export class Batcher {
  /** How many lists can be in flight, and how many transfers each can contain. */
  limits = { lists: 1, transfers: 1 }
  readonly #send: (transfers: Transfer[]) => Promise<unknown>
  readonly #waiting: { transfer: Transfer; resolve: (sent: Promise<unknown>) => void }[] = []
  #inFlight = 0

  constructor(send: (transfers: Transfer[]) => Promise<unknown>) {
    this.#send = send
  }

  /** Settles when the transfer's list does. */
  add(transfer: Transfer): Promise<unknown> {
    return new Promise((resolve) => {
      if (this.#waiting.push({ transfer, resolve }) === 1) setImmediate(this.#flush)
    })
  }

  readonly #flush = (): void => {
    while (this.#waiting.length > 0 && this.#inFlight < this.limits.lists) {
      const list = this.#waiting.splice(0, this.limits.transfers)
      this.#inFlight += 1
      const sent = this.#send(list.map(({ transfer }) => transfer)).finally(() => {
        this.#inFlight -= 1
        setImmediate(this.#flush)
      })
      for (const { resolve } of list) resolve(sent)
    }
  }
}
