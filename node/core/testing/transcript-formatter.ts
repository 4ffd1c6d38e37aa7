import type { Notice, Role, WholeRange, Write } from '../effects.ts'
import type { Message } from '../messages.ts'
import { type Accepted, type Ballot, type Config, type Decree, type Marks, NO_BALLOT, type NodeId } from '../types.ts'
import { decodeChunk, text } from './disk.ts'

/**
 * Formats a core's output for scenario transcripts, one line per item. Any change in behaviour must show up in the
 * transcript, so every field is printed unless it has its default value.
 */
export class TranscriptFormatter {
  readonly #config: string
  /** Sync and pre-vote requests carry random nonces. Transcripts show them as #1, #2 and so on, using this map. */
  readonly #requestNumbers = new Map<string, number>()

  /** @param config the default configuration, which is omitted from the output */
  constructor(config: Config) {
    this.#config = JSON.stringify(config)
  }

  /** Replaces the request nonces in a line with small sequential numbers. */
  numberRequests(line: string): string {
    return line.replace(/#[0-9a-f]+:\d+/g, (question) => {
      const number = this.#requestNumbers.get(question) ?? this.#requestNumbers.size + 1
      this.#requestNumbers.set(question, number)
      return `#${number}`
    })
  }

  message({ from, to, body }: Pick<Message, 'from' | 'to' | 'body'>): string {
    switch (body.type) {
      case 'prepare':
      case 'handoff':
        return `${body.type} ${ballot(body.ballot)}`
      case 'promise': {
        const { accepted, complete, applied, floor, config } = body
        const marks = applied === complete ? `complete ${complete}` : `complete ${complete} applied ${applied}`
        return `promise ${ballot(body.ballot)} accepted ${formatAccepted(accepted)} ${marks}${this.#nonDefaults(floor, config)}`
      }
      case 'accept':
        return `accept ${ballot(body.ballot)} slot ${body.slot} ${this.#decree(body.decree)}${origin(body)}${body.votesToAll ? ' votes to all' : ''}`
      case 'config':
        return configuration(body.config)
      case 'voted':
        return `voted ${ballot(body.ballot)} slot ${body.slot}`
      case 'missing':
        return `missing ${ballot(body.ballot)} slot ${body.slot} complete ${body.complete}`
      case 'refused': {
        const what = body.acceptedSlot === 0 ? 'none' : `slot ${body.acceptedSlot}`
        const unusual = this.#nonDefaults(0, body.config)
        return `refused ${ballot(body.ballot)} promised ${ballot(body.promised)} accepted ${what}${unusual}`
      }
      case 'heartbeat':
        return `heartbeat ${ballot(body.ballot)} round ${body.round}${body.chosen === 0 ? '' : ` chosen ${body.chosen}`}${body.collectable === 0 ? '' : ` collectable ${body.collectable}`}`
      case 'heartbeatAck': {
        const applied = body.applied === body.complete ? '' : ` applied ${body.applied}`
        const under = body.configVersion > 1 ? ` under configuration ${body.configVersion}` : ''
        return `heartbeatAck ${ballot(body.ballot)} round ${body.round} complete ${body.complete}${applied}${under}`
      }
      case 'preVote': {
        const { acceptedSlot, acceptedBallot, complete } = body.credentials
        const accepted = acceptedSlot === 0 ? 'none' : `slot ${acceptedSlot} in ${ballot(acceptedBallot)}`
        return `preVote ${this.#requestId(from, body)} accepted ${accepted} complete ${complete}`
      }
      case 'preVoteReply': {
        const response = body.granted ? 'yes' : 'no'
        return `preVoteReply ${this.#requestId(to, body)} ${response} promised ${ballot(body.promised)}`
      }
      case 'chosen':
        return `chosen slot ${body.slot} ${this.#decree(body.decree)}`
      case 'syncRequest': {
        const cursor = body.cursor === '' ? '' : ` behind row ${body.cursor}`
        return `syncRequest ${this.#requestId(from, body)} after ${body.after}${cursor}${body.everything ? ' everything' : ''}${body.whole ? ' whole' : ''}`
      }
      case 'syncEnd':
        return `syncEnd ${this.#requestId(to, body)} complete ${body.complete}`
      case 'syncChunk': {
        const next = body.cursor === '' ? 'last' : `next behind row ${body.cursor}`
        const what = `syncChunk ${this.#requestId(to, body)} after ${body.after} rows ${rows(body.chunk)} ${next}`
        return `${what} up to ${body.upTo}${this.#nonDefaults(body.floor)}`
      }
      default:
        return body satisfies never
    }
  }

  write(write: Write): string {
    switch (write.type) {
      case 'promised':
        return `promised ${ballot(write.ballot)}`
      case 'accepted':
        return `accepted ${formatAccepted(write)}${this.#nonDefaults(0, write.decree.header.config)}`
      case 'merge':
        return `merge ${write.slot} ${this.#decree(write.decree)}`
      case 'marks':
        return `${marks(write)}${this.#nonDefaults(write.floor)}`
      case 'chunk': {
        const { sync, whole } = write
        const absent = whole === null ? '' : `, others up to slot ${whole.upTo} are gone${range(whole)}`
        const mark =
          sync === null ? '' : `, synced to row ${sync.cursor} up to ${sync.upTo}${this.#nonDefaults(sync.floor)}`
        return `rows ${rows(write.chunk)} above ${write.after}${absent}${mark}`
      }
      case 'forget':
        return `forget through ${write.through}`
      case 'formed':
        return configuration(write.config)
      default:
        return write satisfies never
    }
  }

  notice(notice: Notice): string {
    switch (notice.type) {
      case 'role':
        return role(notice.role, notice.leader)
      case 'leading':
        return notice.reproposed === null
          ? `leading ${ballot(notice.ballot)}, nothing to re-propose`
          : `leading ${ballot(notice.ballot)}, re-proposing slot ${notice.slot} ${this.#decree(notice.reproposed)}`
      case 'established':
        return 'established'
      case 'removed':
        return `removed by ${configuration(notice.config)}`
      case 'proposed':
      case 'chosen':
      case 'learned':
        return `${notice.type} slot ${notice.slot}`
      case 'round':
        return `round ${notice.round}`
      case 'confirmed':
        return `confirmed round ${notice.round}`
      case 'deposed':
        return notice.leader === null ? 'deposed' : `deposed by ${nameOf(notice.leader)}`
      case 'serve': {
        const cursor = notice.cursor === '' ? '' : ` behind row ${notice.cursor}`
        const what = `serve ${nameOf(notice.to)} ${this.#requestId(notice.to, notice)} after ${notice.after}${cursor}`
        return `${what} up to ${notice.upTo}`
      }
      default:
        return notice satisfies never
    }
  }

  #decree({ header, body }: Decree): string {
    const { config, next, collectable, count } = header
    const change = next === undefined ? '' : `, then ${configuration(next)}`
    const unusual = `${count === 1 ? '' : ` of ${count}`}${collectable === 0 ? '' : ` collectable ${collectable}`}`
    return `${text(body)}${unusual}${this.#nonDefaults(0, config)}${change}`
  }

  #requestId(asker: NodeId, { nonce }: { readonly nonce: number }): string {
    return `#${asker}:${nonce}`
  }

  /** Returns a suffix that names the configuration, or an empty string for the default configuration. */
  configSuffix(config: Config): string {
    return JSON.stringify(config) === this.#config ? '' : ` under configuration ${config.version}`
  }

  #nonDefaults(floor: number, config?: Config): string {
    return `${floor === 0 ? '' : ` floor ${floor}`}${config === undefined ? '' : this.configSuffix(config)}`
  }
}

/**
 * Formats a configuration in full, as in `configuration 3: A B C, adding D, removing A`. Later transcript lines refer
 * to it only by version.
 */
export function configuration({ version, members, change }: Config): string {
  const changes = [
    change === undefined || change.add === null ? '' : `, adding ${nameOf(change.add.id)}`,
    change === undefined || change.remove === null ? '' : `, removing ${nameOf(change.remove)}`,
  ]
  return `configuration ${version}: ${members.map(({ id }) => nameOf(id)).join(' ')}${changes.join('')}`
}

/** Nodes are named A, B, C … in the order of their ids. */
export function nameOf(id: NodeId): string {
  return id.slice(-1).toUpperCase()
}

export function idOf(name: string): NodeId {
  return name.toLowerCase().padStart(16, '0')
}

export function ballot({ counter, node }: Ballot): string {
  return counter === NO_BALLOT.counter ? 'none' : `${counter}.${nameOf(node)}`
}

export function formatAccepted(accepted: Accepted | null): string {
  if (accepted === null) return 'none'
  return `slot ${accepted.slot} ${text(accepted.decree.body)} in ${ballot(accepted.ballot)}${origin(accepted)}`
}

export function marks({ complete, from, applied }: Marks): string {
  return applied > complete ? `complete ${complete} run ${from}-${applied}` : `complete ${complete}`
}

export function role(kind: Role, leader: NodeId | null): string {
  if (kind === 'leader') return 'leader'
  if (kind === 'candidate') return leader === null ? 'candidate' : 'candidate with a majority'
  return leader === null ? 'follower of nobody' : `follower of ${nameOf(leader)}`
}

function origin({ ballot: current, origin: first }: Pick<Accepted, 'ballot' | 'origin'>): string {
  return ballot(current) === ballot(first) ? '' : ` origin ${ballot(first)}`
}

function rows(chunk: Uint8Array): string {
  const found = decodeChunk(chunk).rows.map(([key, { slot, body }]) => `${key} ${body ?? `deleted in ${slot}`}`)
  return found.length === 0 ? 'none' : found.join(', ')
}

function range({ behind, through }: WholeRange): string {
  return `${behind === '' ? '' : ` behind row ${behind}`}${through === '' ? '' : ` up to row ${through}`}`
}
