import { expect, test } from 'vitest'
import { catalogOf } from '../../../lang/testing/catalog.ts'
import { declaredKeys } from './declared-keys.ts'

test.each(['(id) count()', '(id) count(id) sum("a b")', '("a b", id) count("a b") sum("a b")', '(id) count() sum(id)'])(
  'the console declares an index of row%s with the same definition',
  (rest) => {
    const source = `module m; key row("row", id: int): {id: int, "a b": int}; index i of row${rest};`
    const copy = `module console; ${declaredKeys(source)[0]!.indexes[0]!.declarations}`
    expect(catalogOf(copy).all[0]!.text).toBe(catalogOf(source).all[0]!.text)
  },
)
