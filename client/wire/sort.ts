/** Like `Array.prototype.sort`, which takes several times as long for the few keys of a typical map. */
export function sortInPlace<T>(items: T[], compare: (a: T, b: T) => number): T[] {
  if (items.length > INSERTION_SORT_MAX) return items.sort(compare)
  for (let next = 1; next < items.length; next++) {
    const item = items[next] as T
    let at = next
    for (; at > 0 && compare(items[at - 1] as T, item) > 0; at--) items[at] = items[at - 1] as T
    items[at] = item
  }
  return items
}

const INSERTION_SORT_MAX = 16
