import { isProgramFailure } from '../program/batches.ts'
import { programOf, type Request } from '../program/requests.ts'
import { encodeValue } from '../value.ts'
import { asBool, isNull } from '../wire/parts.ts'
import type { Item } from './part.ts'

const AFTER_PREVIOUS = 'if revision $previous <= $known { abort false; } '
const AFTER_RECORDED = `isNext = false;
for from, to in (get $at ?? []) { if from == 0 && to > $previous { isNext = true; } }
if !isNext { abort false; }`

/**
 * Keeps concurrent batches in order, because the order decides which entry a unique index rejects. A batch runs only
 * if the previous batch has written its last key. Otherwise it waits for that batch, and is sent again.
 *
 * Another client's write to that key can mislead the test. A resumable load would then skip entries, so it tests its
 * progress entry instead.
 */
export function createPipeline(request: Request, stop: AbortSignal, isResumable: boolean) {
  /** The highest revision that the load is known to have written. */
  let known = 0
  let mayRead = true
  let last: { readonly done: Promise<unknown>; readonly guard: ReturnType<typeof guardFor> } | undefined
  const guardFor = (items: readonly Item[]) => {
    const item = items.at(-1)
    if (item && isResumable) return programOf(AFTER_RECORDED, { previous: encodeValue(item.index, 'previous') })
    // A deleted key has no revision, and a repeated key has a new one before the batch is complete.
    const isProof = item && !isNull(item.pair[1]) && items.find(({ entry }) => entry[0] === item.entry[0]) === item
    return isProof && known > 0
      ? programOf(AFTER_PREVIOUS, { previous: item.pair[0], known: encodeValue(known, 'known') })
      : null
  }
  const pipeline = {
    /** Set when a batch had to wait. Further batches would have to wait too, until none is in flight. */
    isStalled: false,

    /** Starts a batch. None of its keys may be in flight, and `write` must not reject. */
    add(items: readonly Item[], write: (request: Request) => Promise<void>): Promise<unknown> {
      let previous = last
      const sendInOrder: Request = async (program) => {
        if (previous?.guard && mayRead && 'text' in program) {
          const parameters = [...program.parameters, ...previous.guard.parameters]
          try {
            const response = await request({ ...program, text: previous.guard.text + program.text, parameters })
            if (asBool(response.value.value) !== false) return response
          } catch (error) {
            if (!isProgramFailure(error)) throw error
            if (error.code === 'not_allowed') mayRead = false
          }
        }
        if (previous !== undefined) pipeline.isStalled = true
        await previous?.done
        previous = undefined
        stop.throwIfAborted()
        return request(program)
      }
      const send: Request = async (program) => {
        const response = await sendInOrder(program)
        if (response.$case === 'committed') known = Math.max(known, response.value.revision)
        return response
      }
      const done = Promise.all([previous?.done, write(send)]).then(() => {
        if (last?.done === done) last = undefined
      })
      last = { done, guard: guardFor(items) }
      return done
    },
  }
  return pipeline
}
