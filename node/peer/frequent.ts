import { encoded } from '../../proto/encode.ts'
import { PeerMessage as WireMessage } from '../../proto/gen/decree/v1/peer.ts'
import { Ballot as WireBallot } from '../../proto/gen/decree/v1/record.ts'
import { DECREE_FORMAT, encodedConfig } from '../codec/records.ts'
import type { Ballot, Config, Decree, Message, MessageBody } from '../core/index.ts'
import type { PeerMessage } from './transport.ts'

type Route = Omit<Message, 'body'>

/** Tags of `PeerFrame.messages`, and of the bodies in `PeerMessage`. */
const MESSAGE = 18
const ACCEPT = 106
const VOTED = 114
const HEARTBEAT = 138
const HEARTBEAT_ACK = 146

/**
 * Decodes the four messages that each slot and each heartbeat need, with a fraction of the work of generated code. Most of their
 * bytes never change: the cluster, sender, receiver, ballots and configuration. It learns these from messages that were decoded
 * and checked in the general way, and only recognizes them from then on. It leaves everything else to that way, also every error.
 */
export class FrequentMessages {
  readonly #routes = new Known<Route>()
  readonly #ballots = new Known<Ballot>()
  readonly #configs = new Known<Config>()
  #frame: Uint8Array = NO_FRAME
  #at = 0
  /** Whether all numbers so far were safe integers. */
  #isValid = true

  learn(message: PeerMessage): void {
    if (message.type !== 'core') return
    const { cluster, from, to, body } = message.message
    if (body.type !== 'accept' && body.type !== 'voted' && body.type !== 'heartbeat' && body.type !== 'heartbeatAck')
      return
    this.#routes.add(encoded(WireMessage, { cluster, from, to, body: undefined }), { cluster, from, to })
    this.#ballots.add(encoded(WireBallot, body.ballot), body.ballot)
    if (body.type !== 'accept') return
    this.#ballots.add(encoded(WireBallot, body.origin), body.origin)
    this.#configs.add(encodedConfig(body.decree.header.config), body.decree.header.config)
  }

  /** The messages of a frame; null unless it has nothing but frequent ones, with known parts and fields in their usual order. */
  decode(frame: Uint8Array): PeerMessage[] | null {
    this.#frame = frame
    this.#at = 0
    this.#isValid = true
    const messages = this.#messages()
    this.#frame = NO_FRAME
    return this.#isValid ? messages : null
  }

  #messages(): PeerMessage[] | null {
    const { length } = this.#frame
    const messages: PeerMessage[] = []
    while (this.#at < length) {
      const end = this.#part(MESSAGE, length)
      const route = this.#routes.at(this.#frame, this.#at, end, true)
      if (route === undefined) return null
      this.#at += route.bytes.length
      const body = this.#body(end)
      if (body === null || this.#at !== end) return null
      const { cluster, from, to } = route.value
      messages.push({ type: 'core', message: { cluster, from, to, body } })
    }
    return messages
  }

  #body(end: number): MessageBody | null {
    const tag = this.#varint()
    if (this.#varint() !== end - this.#at) return null
    const ballot = this.#known(this.#ballots, 10, end)
    if (ballot === null) return null
    switch (tag) {
      case ACCEPT: {
        const slot = this.#count(16, end)
        const origin = this.#known(this.#ballots, 26, end)
        const decree = this.#decree(this.#part(34, end))
        if (slot === 0 || origin === null || decree === null) return null
        return { type: 'accept', ballot, slot, origin, decree, votesToAll: this.#count(40, end) !== 0 }
      }
      case VOTED: {
        const slot = this.#count(16, end)
        return slot === 0 ? null : { type: 'voted', ballot, slot }
      }
      case HEARTBEAT:
        return {
          type: 'heartbeat',
          ballot,
          chosen: this.#count(16, end),
          round: this.#count(24, end),
          collectable: this.#count(32, end),
        }
      case HEARTBEAT_ACK:
        return {
          type: 'heartbeatAck',
          ballot,
          round: this.#count(16, end),
          complete: this.#count(24, end),
          applied: this.#count(32, end),
          collects: this.#count(40, end) !== 0,
          configVersion: this.#count(48, end),
        }
      default:
        return null
    }
  }

  #decree(end: number): Decree | null {
    const headerEnd = this.#part(10, end)
    if (this.#count(8, headerEnd) !== DECREE_FORMAT) return null
    const config = this.#known(this.#configs, 18, headerEnd)
    const collectable = this.#count(24, headerEnd)
    const count = this.#count(32, headerEnd)
    if (config === null || this.#at !== headerEnd || count >= 2 ** 32 || this.#part(18, end) !== end) return null
    const body = new Uint8Array(this.#frame.buffer, this.#frame.byteOffset + this.#at, end - this.#at)
    this.#at = end
    return { header: { config, collectable, count }, body }
  }

  /** Reads a field that must have one of the known values. */
  #known<T>(known: Known<T>, tag: number, outerEnd: number): T | null {
    const end = this.#part(tag, outerEnd)
    const found = known.at(this.#frame, this.#at, end)
    if (found === undefined) return null
    this.#at = end
    return found.value
  }

  /** Reads the tag and length of a field, and returns its end; -1 if it is another field, or does not fit. */
  #part(tag: number, outerEnd: number): number {
    if (this.#frame[this.#at] !== tag) return -1
    this.#at += 1
    const end = this.#varint() + this.#at
    return end <= outerEnd ? end : -1
  }

  /** Reads a number, which is left out if it is 0. */
  #count(tag: number, end: number): number {
    if (this.#at >= end || this.#frame[this.#at] !== tag) return 0
    this.#at += 1
    return this.#varint()
  }

  /** Reads up to seven bytes, whose value is a safe integer. */
  #varint(): number {
    let value = 0
    for (let weight = 1; weight < 2 ** 49; weight *= 0x80) {
      const byte = this.#frame[this.#at++] ?? 0x80
      value += (byte & 0x7f) * weight
      if (byte < 0x80) return value
    }
    this.#isValid = false
    return 0
  }
}

/** Enough for the routes to a node of a large cluster, or between all nodes of a small one in one process. */
const KNOWN_MAX = 16

/** The values that were learned last, with their encodings. */
class Known<T> {
  readonly #latestFirst: { readonly bytes: Uint8Array; readonly value: T }[] = []

  add(bytes: Uint8Array, value: T): void {
    if (this.at(bytes, 0, bytes.length) !== undefined) return
    if (this.#latestFirst.unshift({ bytes, value }) > KNOWN_MAX) this.#latestFirst.pop()
  }

  /** The one whose encoding is in this range. `isFollowed`: other fields follow it there. */
  at(frame: Uint8Array, start: number, end: number, isFollowed = false) {
    for (const known of this.#latestFirst) {
      const { bytes } = known
      if (isFollowed ? start + bytes.length > end : start + bytes.length !== end) continue
      // Backwards, because routes differ at their ends.
      let index = bytes.length - 1
      while (index >= 0 && bytes[index] === frame[start + index]) index -= 1
      if (index < 0) return known
    }
    return undefined
  }
}

const NO_FRAME = new Uint8Array()
