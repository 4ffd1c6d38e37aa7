import type { DiffLine } from '../keys/diff.ts'
import { countText } from './format.ts'

const LINES_MAX = 200
const ELEMENTS = { same: 'span', gap: 'span', removed: 'del', added: 'ins' } as const

export function DiffView({ label, lines }: { readonly label: string; readonly lines: readonly DiffLine[] }) {
  return (
    // biome-ignore lint/a11y/noNoninteractiveTabindex: must be focusable to scroll by keyboard
    <section class="panel code diff" aria-label={label} tabIndex={0}>
      {lines.slice(0, LINES_MAX).map(({ type, text }, index) => {
        const Line = ELEMENTS[type]
        return <Line key={index}>{text}</Line>
      })}
      {lines.length > LINES_MAX && <span>{`… and ${countText(lines.length - LINES_MAX)} more lines`}</span>}
    </section>
  )
}
