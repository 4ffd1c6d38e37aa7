// Only the build loads this module, to generate the contents of lang/parse/preparsed.ts.
import { deepStrictEqual } from 'node:assert'
import { parseShape, treeOf } from '../../../lang/parse/parse.ts'
import { scanProgram } from '../../../lang/parse/scan.ts'
import { FIXED_PROGRAMS } from './fixed-programs.ts'
import './methods.ts'

/** The shape of each of the etcd port's programs, with its `ParseOutcome` as JSON. */
export const parsedPrograms = FIXED_PROGRAMS.map((text) => {
  const { shape } = scanProgram(text)
  const outcome = parseShape({ type: 'parse', shape })
  const json = JSON.stringify(outcome)
  deepStrictEqual(treeOf(JSON.parse(json)), treeOf(outcome))
  return [shape, json]
})
