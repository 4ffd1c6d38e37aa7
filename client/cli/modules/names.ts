/** Returns a function that appends underscores to a reserved name until it differs from all the `declared` names. */
export function renaming(
  declared: readonly { readonly name: string }[],
  reserved: readonly string[],
): (name: string) => string {
  const taken = new Set(declared.map(({ name }) => name))
  return (name) => {
    let free = name
    if (reserved.includes(name)) while (taken.has(free) || reserved.includes(free)) free += '_'
    return free
  }
}
