import type { Type } from '../../../lang/ast.ts'
import { namedZone, zoneProblem } from '../../../lang/builtins/time-zones.ts'
import { formatNames } from '../../../lang/diagnostics/abbreviate.ts'
import { writeJson } from '../../../lang/json/write.ts'
import { declaredPrefix, parseKey } from '../../../lang/key-parts.ts'
import { required } from '../../../lang/module/conform.ts'
import { hasDefaults } from '../../../lang/module/defaults.ts'
import { matchRecord, withDefaults } from '../../../lang/module/stored-records.ts'
import { quoted } from '../../../lang/tools/visible.ts'
import type { WireValue } from '../../../proto/wire/wire-value.ts'
import { compile } from '../../admin/modules/compile.ts'
import { toLanguageValue } from '../../admin/modules/verify.ts'
import { invalid } from '../../arguments.ts'
import { parseValue } from '../../json/value.ts'
import { encodeValue } from '../../value.ts'
import { asPairs, NULL_VALUE } from '../../wire/parts.ts'
import { readSource } from '../modules/check-file.ts'
import { UsageError } from '../usage.ts'
import { declarationNamed, fieldsOf } from './declared.ts'
import type { ExportedEntry } from './export-source.ts'
import type { ExportCommandOptions } from './options.ts'
import { type Form, inColumn, writeValue } from './postgres-values.ts'
import { VALUE } from './record.ts'
import { isSimilarName, snakeCase } from './snake-case.ts'

export type DeclaredTable = Awaited<ReturnType<typeof declaredTable>>

/** Implements `export --as`: presents a declaration's records as a table, with a column for each part and field. */
export async function declaredTable(file: string, options: ExportCommandOptions) {
  const { keys } = await compile(readSource(file))
  const declared = declarationNamed(keys, options.as, file)
  const types = new Map([...fieldsOf(declared), ...declared.parameters].map(({ name, type }) => [name, type]))
  const all = [...new Set([...declared.parameters.map(({ name }) => name), ...types.keys()])]
  const similarTo = (name: string) => all.filter((each) => isSimilarName(each, name))
  const resolve = (name: string) => {
    const [found, ...more] = all.includes(name) ? [name] : similarTo(name)
    if (found !== undefined && more.length === 0) return found
    throw new UsageError(`${JSON.stringify(name)} is not one of the columns of ${declared.name}: ${formatNames(all)}.`)
  }
  const { timeZone } = options
  const zone = timeZone === undefined ? undefined : namedZone(timeZone)
  if (timeZone !== undefined && zone === undefined) throw new UsageError(`--time-zone: ${zoneProblem(timeZone)}.`)
  const optionsOf = (name: string) =>
    (['timestamps', 'dates', 'jsonb'] as const).filter((option) => options[option]?.map(resolve).includes(name))
  const formOf = (name: string): Form => {
    const kind = innermostKind(types.get(name))
    const [option, ...more] = optionsOf(name)
    if (more.length > 0) throw new UsageError(`${name} can be in only one of --timestamps, --dates and --jsonb.`)
    if (option === undefined) return ['any', 'map', 'record'].includes(kind) ? 'json' : 'array'
    if (option === 'jsonb') return 'json'
    if (kind === 'int') return 'timestamp'
    throw new UsageError(`--${option} takes int columns, but names ${name}.`)
  }
  const columns = (options.columns?.map(resolve) ?? all).map((name) => ({
    name,
    form: formOf(name),
    zone: optionsOf(name).includes('timestamps') ? zone : undefined,
    partAt: declared.parts.findIndex((part) => typeof part !== 'string' && part.name === name),
  }))
  const isRecord = required(declared.value).kind === 'record'
  // With values of any type, only the key decides a match.
  const patterns = keys.map((each) => ({ ...each, value: { kind: 'any' } as const }))
  patterns.sort((a, b) => Number(b.name === declared.name) - Number(a.name === declared.name))
  return {
    prefix: declaredPrefix(declared.parts),
    names: columns.map(({ name }) => (similarTo(name).length > 1 ? name : snakeCase(name))),
    includes: (key: string) => matchRecord(patterns, key, () => null)?.declared.name === declared.name,
    /** Throws `invalid_argument` if the entry does not fit the declaration or PostgreSQL. */
    cellsOf({ key, value: stored = NULL_VALUE }: ExportedEntry) {
      const problem = matchRecord([declared], key, () => toLanguageValue(stored))?.problem
      if (problem !== undefined) throw invalid(`${problem}; the command verify finds all such records`)
      const value = hasDefaults(declared.value) ? filled(stored, declared.value) : stored
      const fields = new Map(isRecord ? asPairs(value)?.map((pair) => [pair.key, pair.value]) : [[VALUE, value]])
      for (const name of fields.keys())
        if (!types.has(name) && options.columns === undefined)
          throw invalid(
            `${declared.name} does not declare the field ${quoted(name)}; to omit it, list the others in --columns`,
          )
      const parts = parseKey(key)
      return columns.map(({ name, form, zone, partAt }) =>
        inColumn(name, () => {
          const field = fields.get(name)
          const part = parts[partAt]
          if (part === undefined) return writeValue(field, form, zone)
          if (String(toLanguageValue(field ?? NULL_VALUE) ?? part) !== String(part))
            throw invalid('differs between the key and the value; rename the part in the module')
          return writeValue(encodeValue(part, 'the key'), form, zone)
        }),
      )
    },
  }
}

function filled(value: WireValue, type: Type): WireValue {
  return encodeValue(parseValue(writeJson(withDefaults(toLanguageValue(value), type))), 'the value')
}

function innermostKind(type: Type = { kind: 'any' }): Type['kind'] {
  return type.kind === 'list' || type.kind === 'optional' ? innermostKind(type.of) : type.kind
}
