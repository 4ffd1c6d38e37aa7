import { expect, it } from 'vitest'
import { KeyChange } from '../../../proto/gen/decree/v1/store.ts'
import { encodeValue } from '../../value.ts'
import { asString } from '../../wire/parts.ts'
import { ChangeSorter } from '../change-sorter.ts'
import { Recount } from './recount.ts'

const GROUP = '\0x/1#sa\0'
const ALL = '\0x/12#'
const catalogOf = (...indexes: (readonly [id: number, count?: number])[]) =>
  JSON.stringify(
    indexes.map(([id, count]) => {
      const text = JSON.stringify({ layout: [['k'], 'string'], columns: ['a', `b${id}`], isUnique: false, count })
      return { id, name: 'm.i', state: 'ready', text }
    }),
  )
const BASE = {
  '\0x': catalogOf([1, 1], [12, 0]),
  '\0x/1/sa\0sz\0k/1': 5,
  '\0x/1/sab\0sz\0k/2': 70,
  '\0x/12/sa\0k/1': true,
  'k/1': 900,
}

function changeOf(key: string, value: string | number | boolean | null): KeyChange {
  return { ...KeyChange.decode(new Uint8Array()), key, value: value === null ? undefined : encodeValue(value, key) }
}

it.each<[string, Record<string, string | number | null>, (string | undefined)[]]>([
  ['keeps correct totals and their recount', { [GROUP]: '1 5 0 0 s', [ALL]: '1 0' }, []],
  ['corrects a counter that was recorded only once', { [GROUP]: '2 505', [ALL]: '2 0' }, ['1 5', '1 0']],
  [
    'keeps neighbouring groups apart',
    { '\0x/1#s\0': '1 1', [GROUP]: '2 75', '\0x/1#sab\0': '2 75' },
    [undefined, '1 5', '1 70'],
  ],
  ['counts new entries', { [GROUP]: '3 0', '\0x/1/sa\0sy\0k/3': -8 }, ['2 -3']],
  ['deletes the counter of an empty group', { [GROUP]: '1 5', '\0x/1/sa\0sz\0k/1': null }, [undefined]],
  [
    'deletes the counters of indexes whose ids were reused',
    { [GROUP]: '1 5', [ALL]: '1 0', '\0x': catalogOf([1, 2], [12]) },
    [undefined, undefined],
  ],
  ['leaves the indexes of a later release alone', { [GROUP]: '2 5', '\0x': '[{}]' }, []],
  ['leaves deleted and unknown counters alone', { [GROUP]: null, [ALL]: '?' }, []],
])('a recount %s', (_, changes, expected) => {
  const sorted = (values: object) => {
    const sorter = new ChangeSorter()
    for (const [key, value] of Object.entries(values)) sorter.add(changeOf(key, value))
    return sorter
  }
  const corrected: (string | undefined)[] = []
  const recount = new Recount(sorted(changes).cursor(), ({ value }) => corrected.push(asString(value)))
  for (const entry of sorted({ ...BASE, ...changes })) if (entry.value) recount.add(entry.key, () => entry)
  recount.finish()
  expect(corrected).toEqual(expected)
})
