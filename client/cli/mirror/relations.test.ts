import { expect, test } from 'vitest'
import { dataModelOf } from '../../../lang/module/data-model.ts'
import { storedKeyOf } from './relations.ts'

const declare = (declarations: string) => dataModelOf(`module m; ${declarations}`)!.keys.get('k')!

test('the schema stores only the name and the parts of a declaration', () => {
  expect(storedKeyOf(declare('type Side = "a" | "b"; key k("k", id: int, side: Side): {n: int};'))).toStrictEqual({
    name: 'k',
    parts: ['k', { name: 'id', type: { kind: 'int' } }, { name: 'side', type: { kind: 'union', values: ['a', 'b'] } }],
  })
})
