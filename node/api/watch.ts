import { status } from '@grpc/grpc-js'
import { limits } from '../../lang/limits.ts'
import { WatchBeginTag, WatchRequestTag } from '../../proto/gen/decree/v1/store.tags.ts'
import { type WatchBegin, WatchResponse } from '../../proto/gen/decree/v1/store.ts'
import { reasonOf } from '../../proto/util/reason.ts'
import { SlicedWork } from '../../proto/util/sliced-work.ts'
import { encoded } from '../../proto/wire/encode.ts'
import { ALL_ENTRIES } from '../../proto/wire/entries-format.ts'
import type { WireReader } from '../../proto/wire/reader.ts'
import type { ClusterIdentity } from '../../proto/wire/replaced.ts'
import { callerAt, callerOf, type Gatekeeper, type Holder, UNRESTRICTED_HOLDER } from '../access/index.ts'
import { asBuffer } from '../codec/records.ts'
import { LIMITS } from '../shared/limits.ts'
import { type LiveProgram, RevisionProbe, type ServedCall, type WatchService } from '../watch/index.ts'
import { readerOf } from './frame-reader.ts'
import { withoutHiddenOwners } from './hidden-owners.ts'
import { type LiveRunner, SubscribedProgram } from './live.ts'
import type { StreamCall } from './response-stream.ts'

/** A generator that processes a `WatchRequest` in steps. It returns an error message if the request is malformed. */
type RequestSteps = Generator<void, string | null, void>

/** A `WatchBegin` whose program is still encoded. */
type Begin = Omit<WatchBegin, 'program'> & { program?: Uint8Array }

/** The cost of decoding, starting or cancelling one watch, in the work units of `SlicedWork`. */
const STEP_UNITS = 1_024

/** The open `Watch` calls of a node. */
export class WatchCalls {
  readonly #watches: WatchService | null
  readonly #runner: LiveRunner
  readonly #gatekeeper: Gatekeeper | null
  readonly #identity: ClusterIdentity
  readonly #streams = new Set<ServedCall>()
  readonly #work = new SlicedWork()
  #isClosed = false

  /** `watches` is null if the host does not support watches. `gatekeeper` is null if access is unrestricted. */
  constructor(
    watches: WatchService | null,
    runner: LiveRunner,
    gatekeeper: Gatekeeper | null = null,
    identity: ClusterIdentity = {},
  ) {
    this.#identity = identity
    this.#runner = runner
    this.#watches = watches
    this.#gatekeeper = gatekeeper
  }

  accept(call: StreamCall): void {
    const reject = (code: status, details: string): void => {
      call.emit('error', { code, details })
    }
    if (this.#watches === null) return reject(status.UNIMPLEMENTED, 'this server does not serve watches.')
    if (this.#isClosed) return reject(status.UNAVAILABLE, STOPPING)
    const watches = this.#watches
    /** What the client knows about the cluster. */
    let sent: Pick<WatchService, 'epochs'> & ClusterIdentity = {}
    let guard = this.#authenticate(call)?.guard
    const stream = watches.accept({
      write: (shared, written) => {
        // If the token has expired or been revoked, the call will be closed shortly. Until then, use the token's last
        // known permissions.
        guard = this.#authenticate(call)?.guard ?? guard
        const response = guard === undefined ? shared : withoutHiddenOwners(shared, guard)
        const { cluster, epochs } = watches
        const { latestRestore } = this.#identity
        const isKnown = cluster === sent.cluster && latestRestore?.revision === sent.latestRestore?.revision
        if (isKnown && epochs === sent.epochs) return call.write(asBuffer(response), written)
        sent = { cluster, epochs, latestRestore }
        // There is no need to re-encode the response, because protobuf allows fields to be appended to a message.
        const news = { batches: [], revision: 0, cluster, latestRestore, epochs: epochs && { epochs: [...epochs] } }
        return call.write(Buffer.concat([response, encoded(WatchResponse, news)]), written)
      },
      reject: (why) => {
        end()
        reject(status.UNAVAILABLE, why)
      },
    })
    if (typeof stream === 'string') return reject(status.UNAVAILABLE, stream)
    this.#streams.add(stream)
    const end = (): void => {
      if (this.#streams.delete(stream)) watches.end(stream)
    }
    /**
     * The requests still being processed. There is rarely more than one, because we pause the client's stream until
     * this queue is empty.
     */
    const requests: RequestSteps[] = []
    let hasSentAll = false
    const endIfDone = (): void => {
      // Keep the call open while it has watches, even if the client has finished sending requests.
      if (!hasSentAll || requests.length > 0 || stream.size > 0 || !this.#streams.has(stream)) return
      end()
      call.end()
    }
    const slice = (units: number): number => {
      let spent = 0
      for (; requests[0] !== undefined && spent < units && this.#streams.has(stream); spent += STEP_UNITS) {
        const { done, value: problem } = requests[0].next()
        if (done !== true) continue
        requests.shift()
        if (problem === null) continue
        end()
        reject(status.INVALID_ARGUMENT, problem)
      }
      if (requests.length > 0 && this.#streams.has(stream)) this.#work.add(slice)
      else call.resume()
      endIfDone()
      return spent
    }
    const caller = callerAt(call)
    const programOf = (program: Uint8Array) => new SubscribedProgram(program, caller, this.#runner)
    call.on('data', (message) => {
      if (!this.#streams.has(stream)) return
      requests.push(processRequest(message, watches, stream, (prefix) => this.#mayWatch(call, prefix), programOf))
      call.pause()
      this.#work.add(slice)
    })
    call.on('cancelled', end)
    call.on('error', end)
    call.on('end', () => {
      hasSentAll = true
      endIfDone()
    })
  }

  /** Identifies the caller from the call's access token. Returns null if the token is invalid. */
  #authenticate({ metadata }: StreamCall): Holder | null {
    return metadata === undefined || this.#gatekeeper === null
      ? UNRESTRICTED_HOLDER
      : this.#gatekeeper.authenticate(callerOf(metadata))
  }

  #mayWatch(call: StreamCall, prefix: string): boolean {
    const holder = this.#authenticate(call)
    return holder !== null && (prefix === ALL_ENTRIES ? holder.isAdmin : holder.guard?.mayScan(prefix) !== false)
  }

  /** Closes all calls, so that their clients fail over to other nodes. Idempotent. */
  close(): void {
    this.#isClosed = true
    for (const stream of [...this.#streams]) stream.reject(STOPPING)
  }
}

const STOPPING = 'this node is stopping.'

/** Starts or cancels watches, as the `WatchRequest` specifies. */
function* processRequest(
  message: Buffer,
  watches: WatchService,
  stream: ServedCall,
  mayWatch: (prefix: string) => boolean,
  programOf: (program: Uint8Array) => LiveProgram,
): RequestSteps {
  const begins: Begin[] = []
  const ends: number[] = []
  let wantsProgress = false
  let paused: number | undefined
  let resumed: number | undefined
  try {
    const reader = readerOf(message)
    while (reader.pos < message.length) {
      const tag = reader.uint32()
      if (tag === WatchRequestTag.begin) begins.push(readBegin(reader, reader.partEnd(message.length)))
      else if (tag === WatchRequestTag.progress) wantsProgress = reader.bool()
      else if (tag === WatchRequestTag.pause) paused = reader.count()
      else if (tag === WatchRequestTag.resume) resumed = reader.count()
      else if (tag === WatchRequestTag.endUnpacked) ends.push(reader.count())
      else if (tag === WatchRequestTag.end) {
        const end = reader.partEnd(message.length)
        while (reader.pos < end) {
          ends.push(reader.count())
          yield
        }
        reader.expectEnd(end)
      } else reader.skipUnknownField(tag, message.length)
      if (begins.length > LIMITS.callWatchesMax) throw new Error(`it starts more than ${LIMITS.callWatchesMax} watches`)
      yield
    }
    reader.expectEnd(message.length)
  } catch (error) {
    return `the request cannot be decoded: ${reasonOf(error)}.`
  }
  for (const id of ends) {
    stream.remove(id)
    yield
  }
  const probe = new RevisionProbe((done) => programOf(new Uint8Array()).run(done))
  for (const { id, prefix, after: known = null, cluster, epoch, exact, previous, program } of begins) {
    // The client's last known revision may belong to a different cluster, e.g. one that used to run at this address. In
    // that case, restart the watch from 0, because revisions are not comparable across clusters.
    const own = epoch === undefined ? watches.cluster : watches.cluster?.slice(0, cluster?.length)
    const after = known !== null && (cluster ?? own) !== own ? 0 : known
    const detail = exact
      ? { exact: after === known, previous }
      : { previous, probe, epoch: known === null ? undefined : epoch }
    const problem = stream.has(id) ? `the call already has a watch ${id}.` : program ? null : validatePrefix(prefix)
    if (problem !== null) return problem
    if (stream.size >= LIMITS.callWatchesMax)
      return `a call can have up to ${LIMITS.callWatchesMax} watches; open another one.`
    if (program !== undefined) watches.subscribe(stream, id, programOf(program))
    else if (prefix === ALL_ENTRIES && !watches.servesBackups)
      stream.deny(id, 'continuous backups are not available on PostgreSQL')
    else if (mayWatch(prefix)) watches.begin(stream, id, prefix, after, detail)
    else stream.deny(id, `the access token may not read all keys that start with ${JSON.stringify(prefix)}`)
    yield
  }
  if (paused !== undefined) stream.setPaused(paused, true)
  if (resumed !== undefined) stream.setPaused(resumed, false)
  if (wantsProgress) stream.requestProgress()
  return null
}

function readBegin(reader: WireReader, end: number): Begin {
  const begin: Begin = { id: 0, prefix: '' }
  reader.message(end, (tag) => {
    if (tag === WatchBeginTag.id) begin.id = reader.count()
    else if (tag === WatchBeginTag.prefix) begin.prefix = reader.string()
    else if (tag === WatchBeginTag.after) begin.after = reader.count()
    else if (tag === WatchBeginTag.cluster) begin.cluster = reader.string()
    else if (tag === WatchBeginTag.epoch) begin.epoch = reader.string()
    else if (tag === WatchBeginTag.exact) begin.exact = reader.bool()
    else if (tag === WatchBeginTag.previous) begin.previous = reader.bool()
    else if (tag === WatchBeginTag.program) begin.program = reader.bytes()
    else return false
    return true
  })
  return begin
}

const PREFIX = 'the prefix of a watch'

function validatePrefix(prefix: string): string | null {
  const bytes = Buffer.byteLength(prefix)
  if (bytes > limits.keyBytesMax) return `${PREFIX} must not exceed ${limits.keyBytesMax} bytes; this one has ${bytes}.`
  return prefix !== ALL_ENTRIES && prefix.includes('\0') ? `${PREFIX} must not contain U+0000.` : null
}
