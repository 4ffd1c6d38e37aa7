/** Shortens a name or text for an error message, to `most` code points. */
export function abbreviate(text: string, most: number = SHOWN_MAX): string {
  if (text.length <= most) return text
  // A code point takes at most two code units, so this slice covers everything shown, plus enough to detect a longer
  // text.
  const characters = Array.from(text.slice(0, 2 * most + 2))
  return characters.length > most ? `${characters.slice(0, most).join('')}…` : text
}

/** Lists names in an error message: as many as fit, then the number of the others. There must be at least one name. */
export function shownNames(names: readonly string[]): string {
  let units = 0
  const fitting = names.filter((name, index) => {
    units += name.length
    return index === 0 || units <= SHOWN_MAX
  })
  const left = names.length - fitting.length
  const parts = [...fitting.map((name) => abbreviate(name)), ...(left > 0 ? [`${left} more`] : [])]
  return parts.length === 1 ? parts.join('') : `${parts.slice(0, -1).join(', ')} and ${parts[parts.length - 1]}`
}

/** Formats a number of elements, with the noun in singular or plural. */
export function elements(count: number): string {
  return count === 1 ? '1 element' : `${count} elements`
}

/** The maximum number of code points shown. */
const SHOWN_MAX = 30
