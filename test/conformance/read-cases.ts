import { readdirSync, readFileSync } from 'node:fs'
import type { Case } from './case.ts'
import { parseLessons } from './first-attempts.ts'
import { parseCases } from './parse-cases.ts'

const ATTEMPTS = '../first-attempts.txt'
const FOLDER = new URL('./cases/', import.meta.url)

/** Reads all cases, grouped by topic. If a case is invalid, throws an Error that includes its file and line. */
export function readCases(): ReadonlyMap<string, readonly Case[]> {
  const topics = new Map<string, readonly Case[]>()
  const places = new Map<string, string>()
  for (const file of [...readdirSync(FOLDER).sort(), ATTEMPTS]) {
    const text = readFileSync(new URL(file, FOLDER), 'utf8')
    const name = `test/conformance/cases/${file}`.replace('cases/../', '')
    const cases = file === ATTEMPTS ? parseLessons(text, name).map(({ learned }) => learned) : parseCases(text, name)
    for (const { title, place } of cases) {
      const other = places.get(title)
      if (other !== undefined) throw new Error(`${place}: the title is already used at ${other}`)
      places.set(title, place)
    }
    topics.set(file.replace(/^\.\.\/|\.txt$/g, ''), cases)
  }
  return topics
}
