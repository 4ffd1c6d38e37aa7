import { shown } from './shown.ts'

/**
 * Rewrites a text with placeholders, such as `cart/${user}`, as the expression that joins its parts. `written` gives the
 * expression for what stands in a placeholder. Undefined if there is none.
 */
export function joined(text: string, written: (placeholder: string) => string = (name) => name): string | undefined {
  const parts = text.split(PLACEHOLDER)
  if (parts.length === 1) return undefined
  const operands = parts.flatMap((part, index) => {
    if (index % 2 === 1) return [written(part.replace(/^\$?\{|\}$/g, ''))]
    return part === '' ? [] : [JSON.stringify(shown(part))]
  })
  return `(${operands.join(' + ')})`
}

/** `${user.id}`, `{user}` and `$user`. */
const PLACEHOLDER = /(\$?\{[A-Za-z_$][^{}]*\}|\$[A-Za-z_]\w*)/
