/** Truncates a long string for an error message and adds an ellipsis. The limit is measured in code points. */
export function abbreviate(text: string, most: number = SHOWN_MAX): string {
  if (text.length <= most) return text
  // Avoid splitting the whole text into code points. A code point takes at most two code units, so this slice is long
  // enough to show whether the text exceeds the limit.
  const characters = Array.from(text.slice(0, 2 * most + 2))
  return characters.length > most ? `${characters.slice(0, most).join('')}…` : text
}

/** Formats a non-empty list of names for an error message. Names that do not fit are summarized as "N more". */
export function formatNames(names: readonly string[]): string {
  let units = 0
  const fitting = names.filter((name, index) => {
    units += name.length
    return index === 0 || units <= SHOWN_MAX
  })
  const left = names.length - fitting.length
  const parts = [...fitting.map((name) => abbreviate(name)), ...(left > 0 ? [`${left} more`] : [])]
  return parts.length === 1 ? parts.join('') : `${parts.slice(0, -1).join(', ')} and ${parts[parts.length - 1]}`
}

/** Formats an element count, such as "1 element" or "3 elements". */
export function formatElementCount(count: number): string {
  return count === 1 ? '1 element' : `${count} elements`
}

/** The maximum number of code points shown. */
const SHOWN_MAX = 30
