import { expect, test } from 'vitest'
import { dataModelOf } from '../../../lang/module/data-model.ts'
import { formatKey, formatType } from '../../../lang/module/signature.ts'
import { decodeModule, encodeModule } from '../../codec/modules.ts'
import { withOnlyDeclarations } from './module-declarations.ts'

function reduce(source: string): string {
  const module = { name: 'm', hash: source, deployedMs: 0, programs: [], source, description: '', indexes: [] }
  return decodeModule(withOnlyDeclarations(encodeModule(module))).source
}

test('the declarations keep their keys and defaults, and nothing that only programs use', () => {
  const source = `module m; // hidden
    const key = "hidden"; const hook = "hidden"; const salt = "hidden"; const other = "hidden";
    const fee = 2; const unit = "EUR"; const wait = 5m;
    type Price = {cents: [int] = [fee, 3], salt: int, terms: {unit: string, ms: int} = {unit: unit, ms: wait}, more: Note};
    type Note = string?;
    type Unused = {text: string = other};
    key hook("hook", id: int): Price;
    index bySalt of hook(salt);
    export program hidden(unused: Unused) { return [key, hook, salt]; }`
  const keysOf = (text: string) =>
    Array.from(dataModelOf(text)!.keys.values(), (key) => [formatKey(key), formatType(key.value), key.value])
  const withoutPositions = (text: string) =>
    JSON.stringify(keysOf(text), (name, value) => (name === 'at' ? undefined : value))
  expect(reduce(source)).not.toMatch(/hidden|Unused/)
  expect(withoutPositions(reduce(source))).toBe(withoutPositions(source))
})

test('a source that cannot be split into tokens has no declarations', () => {
  expect(reduce('module m; "')).toBe('')
})
