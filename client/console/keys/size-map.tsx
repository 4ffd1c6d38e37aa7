import { useEffect, useState } from 'preact/hooks'
import { sizeText } from '../../../proto/util/size.ts'
import { token } from '../api/token.ts'
import { Button } from '../ui/button.tsx'
import { countText } from '../ui/format.ts'
import { ProblemMessage } from '../ui/message.tsx'
import { type Measured, measure, type Size } from './sizes.ts'
import { sum, tilesOf } from './tiles.ts'

/** More keys are read only on request, because it takes the leader a while. */
const KEYS_MAX = 10_000
const TILES_MAX = 24
/** Whoever returns from a key finds the same map again for this time, in ms. */
const KEPT_MS = 30_000
/** Smaller parts have no room for a text or a finger. They share an area. */
const SHARE_MIN = 0.015

interface Look {
  /** Whose keys, and with which token. */
  readonly at: string
  readonly timeMs: number
  /** The number of keys that were to be read. */
  readonly room: number
  readonly measured: Measured
}

const NOTHING: Measured = { sizes: new Map(), next: null }

/** The last one that came to its end. */
let last: Look | null = null

interface SizeMapProps {
  /** Whose folders are shown. */
  readonly prefix: string
  readonly separator: string
  readonly urlOf: (name: string) => string
}

/** The folders and keys with a prefix, as large as what they contain. */
export function SizeMap({ prefix, separator, urlOf }: SizeMapProps) {
  const at = JSON.stringify([prefix, separator, token.value])
  const [seen, setSeen] = useState(() => (last?.at === at && performance.now() < last.timeMs + KEPT_MS ? last : null))
  const [room, setRoom] = useState(seen?.room ?? KEYS_MAX)
  const [problem, setProblem] = useState<unknown>(null)
  useEffect(() => {
    if (room === seen?.room) return
    const stop = new AbortController()
    const look = async () => {
      let now = seen?.measured ?? NOTHING
      do {
        now = await measure(prefix, separator, now, stop.signal)
      } while (now.next !== null && keysIn(now) < room)
      // Not before: the areas would move all the time.
      last = { at, timeMs: performance.now(), room, measured: now }
      setSeen(last)
    }
    setProblem(null)
    look().catch((error) => {
      if (!stop.signal.aborted) setProblem(error)
    })
    return () => stop.abort()
  }, [room])

  const measured = seen?.measured ?? NOTHING
  const { next, sizes } = measured
  const keys = keysIn(measured)
  if (problem !== null) return <ProblemMessage error={problem} />
  if (keys === 0) return null
  return (
    <section class="column sizes" aria-label="Sizes">
      <div class="row">
        <h2>{prefix === '' ? 'All data' : prefix}</h2>
        <span class="muted">{`${countText(keys)} keys${next === null ? '' : ' so far'}`}</span>
        {next !== null && keys >= room && (
          <Button kind="quiet" onClick={() => setRoom(room * 10)}>
            Measure more
          </Button>
        )}
      </div>
      <ul class="map">
        {tilesOf(largest([...sizes.values()]), innerWidth / 2 / innerHeight).map(
          ({ item, left, top, width, height }) => (
            <li
              key={item.name}
              style={{ left: `${left}%`, top: `${top}%`, width: `${width}%`, height: `${height}%` }}
              {...(item.name !== '' && { title: `${item.name}: ${textOf(item)}` })}
            >
              {item.name === '' ? (
                <div>{`${countText(item.keys)} more`}</div>
              ) : (
                <a href={urlOf(item.name)}>
                  <strong class="code">{item.name.slice(prefix.length) || item.name}</strong> {textOf(item)}
                </a>
              )}
            </li>
          ),
        )}
      </ul>
    </section>
  )
}

function keysIn({ sizes }: Measured): number {
  return sum(sizes.values(), 'keys')
}

/** The largest, and all others as one without a name. */
function largest(sizes: readonly Size[]): readonly Size[] {
  const total = sum(sizes, 'size')
  const sorted = [...sizes].sort((a, b) => b.size - a.size)
  const shown = sorted.slice(0, TILES_MAX).filter(({ size }) => size >= total * SHARE_MIN)
  const others = sorted.slice(shown.length)
  if (others.length === 0) return shown
  const size = Math.max(sum(others, 'size'), total * SHARE_MIN)
  return [...shown, { name: '', keys: sum(others, 'keys'), size }].sort((a, b) => b.size - a.size)
}

function textOf({ keys, size }: Size): string {
  return keys === 1 ? sizeText(size) : `${sizeText(size)}, ${countText(keys)} keys`
}
