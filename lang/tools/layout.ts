import { codePoints } from '../source.ts'

/**
 * Text with optional line breaks. A group is written on one line if it fits. Otherwise, every break directly inside the
 * group becomes a newline. The same decision is made separately for each nested group.
 */
export type Layout =
  | string
  | readonly Layout[]
  | { readonly type: 'break'; readonly flat: string; readonly broken: string }
  | { readonly type: 'group'; readonly content: Layout }
  | { readonly type: 'indent'; readonly content: Layout }

/** A line break, or a space if the group is on one line. */
export const line: Layout = { type: 'break', flat: ' ', broken: '' }

/** A line break, or nothing if the group is on one line. */
export const softline: Layout = { type: 'break', flat: '', broken: '' }

/** Like `softline`, but writes `text` before the line break. */
export function closing(text: string): Layout {
  return { type: 'break', flat: '', broken: text }
}

export function group(...content: readonly Layout[]): Layout {
  return { type: 'group', content }
}

/** Adds one level of indentation after each line break in `content`. */
export function indent(content: Layout): Layout {
  return { type: 'indent', content }
}

/**
 * Wraps `content` in brackets. If the result does not fit on one line, the content starts on a new line and is
 * indented. `last` is the line break to use before the closing bracket.
 */
export function bracketed(open: string, content: readonly Layout[], last: Layout, close: string): Layout {
  return content.length === 0 ? `${open}${close}` : group(open, indent([softline, ...content]), last, close)
}

/** Separates the items with commas. They are written either all on one line or one per line. */
export function separated(layouts: readonly Layout[]): readonly Layout[] {
  return layouts.map((layout, index) => (index === 0 ? layout : [',', line, layout]))
}

/** Renders a layout on a single line. */
export function flatten(layout: Layout): string {
  return renderLayout(group(layout), 0, Number.POSITIVE_INFINITY)
}

/** A part of the layout that is waiting to be rendered. */
interface Task {
  readonly layout: Layout
  readonly level: number
  readonly isFlat: boolean
}

/**
 * Renders a layout, wrapping lines at `columnsMax` code points where possible. `level` is the starting indentation
 * level. The caller is responsible for indenting the first line.
 */
export function renderLayout(layout: Layout, level: number, columnsMax: number): string {
  const parts: string[] = []
  let column = level * INDENT.length
  const tasks: Task[] = [{ layout, level, isFlat: false }]
  for (let task = tasks.pop(); task !== undefined; task = tasks.pop()) {
    const { layout: current, level: inner, isFlat } = task
    if (typeof current === 'string') {
      parts.push(current)
      const last = current.lastIndexOf('\n')
      column = last === -1 ? column + codePoints(current) : codePoints(current.slice(last + 1))
    } else if (!('type' in current)) pushAll(tasks, current, inner, isFlat)
    else if (current.type === 'break') {
      if (isFlat) {
        parts.push(current.flat)
        column += current.flat.length
      } else {
        parts.push((parts.pop() ?? '').trimEnd(), current.broken, '\n', INDENT.repeat(inner))
        column = inner * INDENT.length
      }
    } else if (current.type === 'indent') {
      tasks.push({ layout: current.content, level: inner + 1, isFlat })
    } else {
      const flat = { layout: current.content, level: inner, isFlat: true }
      const fitting = isFlat || fits(flat, tasks, columnsMax - column)
      tasks.push(fitting ? flat : { ...flat, isFlat: false })
    }
  }
  return parts.join('')
}

/**
 * Whether the text up to the next line break fits in `columns`. The text consists of `first` followed by the pending
 * tasks in `rest`.
 */
function fits(first: Task, rest: readonly Task[], columns: number): boolean {
  let left = columns
  let next = rest.length
  const tasks: Task[] = [first]
  while (left >= 0) {
    const task = tasks.pop() ?? rest[--next]
    if (task === undefined) return true
    const { layout, level, isFlat } = task
    if (typeof layout === 'string') {
      const end = layout.indexOf('\n')
      if (end !== -1) return codePoints(layout.slice(0, end)) <= left
      left -= codePoints(layout)
    } else if (!('type' in layout)) pushAll(tasks, layout, level, isFlat)
    else if (layout.type === 'break') {
      if (!isFlat) return layout.broken.length <= left
      left -= layout.flat.length
    } else tasks.push({ layout: layout.content, level, isFlat })
  }
  return false
}

function pushAll(tasks: Task[], layouts: readonly Layout[], level: number, isFlat: boolean): void {
  for (let index = layouts.length - 1; index >= 0; index -= 1) {
    tasks.push({ layout: layouts[index] ?? '', level, isFlat })
  }
}

/** One level of indentation. */
export const INDENT = '  '
