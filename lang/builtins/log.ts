import { writeJson } from '../json/write.ts'
import { limits } from '../limits.ts'
import { opened, type Value } from '../value.ts'
import { isList, isMap } from '../value-operations.ts'
import { define } from './call.ts'
import { weights } from './weights.ts'

/** The checker accepts `log` only as a statement, so that it cannot be mistaken for a logarithm. */
export const log = define('log(...)', 'any -> any', 'a statement that prints values for debugging', (values, call) => {
  call.log(() => {
    const text = formatLogLine(values)
    call.weigh(text.length * weights.logged)
    return text
  })
  return null
})

/** Joins strings as they are, and other values as JSON. Stops reading the values when the line is full. */
function formatLogLine(values: readonly Value[]): string {
  const max = limits.logLengthMax
  let text = ''
  const addAll = <T>(items: Iterable<T>, separator: string, addItem: (item: T) => void): void => {
    let count = 0
    for (const item of items) {
      if (text.length > max) return
      if (count++ > 0) text += separator
      addItem(item)
    }
  }
  const add = (given: Value, depth: number): void => {
    const value = opened(given)
    if (depth > limits.valueNestingMax) text += '…'
    else if (isList(value)) {
      text += '['
      addAll(value, ', ', (item) => add(item, depth + 1))
      text += ']'
    } else if (isMap(value)) {
      text += '{'
      addAll(value, ', ', (pair) => addAll(pair, ': ', (part) => add(part, depth + 1)))
      text += '}'
    } else if (typeof value === 'string') text += depth === 0 ? value.slice(0, max + 1) : writeJson(value.slice(0, max))
    else text += writeJson(value instanceof Uint8Array ? value.subarray(0, max) : value)
  }
  addAll(values, ' ', (value) => add(value, 0))
  return text.length > max ? `${text.slice(0, max - 1).toWellFormed()}…` : text
}
