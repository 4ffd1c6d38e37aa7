import type { Builtin } from './builtin.ts'
import { collections } from './collections.ts'
import { conversions } from './conversions.ts'
import { entries } from './entries.ts'
import { hashing } from './hashing.ts'
import { jsonText } from './json.ts'
import { keyFunctions } from './keys.ts'
import { log } from './log.ts'
import { numbers } from './numbers.ts'
import { sequences } from './sequences.ts'
import { shares } from './shares.ts'
import { sorting } from './sorting.ts'
import { strings } from './strings.ts'
import { timeAndIds } from './time-and-ids.ts'

/** All built-in functions by name. */
export const builtins: ReadonlyMap<string, Builtin> = new Map(
  [entries, keyFunctions, sequences, conversions, numbers, strings, collections, sorting, hashing, jsonText, timeAndIds]
    .flat()
    .concat(shares, log)
    .map((builtin) => [builtin.name, builtin]),
)
