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

/** Like `renaming`, but can also name a type's second form, in which the fields with a default are optional. */
export function typeNames(declared: readonly { readonly name: string }[], reserved: readonly string[]) {
  const own = renaming(declared, reserved)
  const other = renaming([], [...reserved, ...declared.map(({ name }) => own(name))])
  return (name: string, isInput = false): string => (isInput ? other(`${name}Input`) : own(name))
}

/** Writes a string literal. Also escapes the two Unicode line separators, after which indenting would insert spaces. */
export function quote(text: string): string {
  return JSON.stringify(text).replaceAll('\u2028', '\\u2028').replaceAll('\u2029', '\\u2029')
}
