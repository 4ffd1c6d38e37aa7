// Builds the form for a module's program from the types of its parameters, and converts the form to JSON.
import type { Field, RecordType, Type } from '../../../lang/ast.ts'
import { required } from '../../../lang/module/conform.ts'
import { isOmittable } from '../../../lang/module/defaults.ts'
import { calledName } from '../../../lang/module/names.ts'
import { formatType } from '../../../lang/module/signature.ts'
import { fieldNamed, variantFor } from '../../../lang/module/variants.ts'
import { splitWords } from '../../program/call-words.ts'
import { isJson, type ParameterInputs } from './parameters.ts'

/** Records that are nested more deeply are entered as JSON. */
const DEPTH_MAX = 2

export interface ArgumentInput {
  /** The name of the parameter, followed by those of the fields that lead to the value, as in `terms.currency`. */
  readonly path: string
  readonly hint: string
  /** The values to choose from, for a bool or a union of strings. */
  readonly options: readonly string[] | undefined
  /** Whether the input is empty although it needs a value. */
  readonly isMissing: boolean
}

/** Parses `call bank.deposit name=ann`. Returns undefined for any other text. */
export function parseCall(text: string): { readonly name: string; readonly given: ParameterInputs } | undefined {
  if (!/^\s*call\s/.test(text)) return undefined
  const [, target, ...words] = splitWords(text.trim())
  const name = calledName(`call ${target}`)
  const pairs = words.map((word) => /^(\w+)=(.*)/s.exec(word)?.slice(1) ?? [])
  return name && pairs.every(({ length }) => length > 0) ? { name, given: Object.fromEntries(pairs) } : undefined
}

/** Returns the inputs for the parameters that are not `given` in the text, and all arguments as JSON. */
export function argumentsOf(parameters: readonly Field[], entered: ParameterInputs, given: ParameterInputs = {}) {
  const written = Object.entries(given).map(([name, text]) => {
    const type = parameters.find((parameter) => parameter.name === name)?.type
    return memberOf(name, jsonOf(text, /^".*"$/s.test(text) ? undefined : type))
  })
  const others = parameters.filter(({ name }) => !Object.hasOwn(given, name))
  const { inputs, members } = formOf(others, new Map(Object.entries(entered)), [])
  return { inputs, json: `{${[...written, ...members].join()}}` }
}

interface Form {
  readonly inputs: readonly ArgumentInput[]
  readonly members: readonly string[]
}

function formOf(fields: readonly Field[], entered: ReadonlyMap<string, string>, outer: readonly string[]): Form {
  const forms = fields.map((field): Form => {
    const { name, defaultText, doc } = field
    const path = [...outer, name].join('.')
    const type = required(field.type)
    // An example fills in a whole record.
    if (type.kind === 'record' && outer.length < DEPTH_MAX && !entered.get(path)) {
      const tag = entered.get(`${path}.${type.variants?.tag}`) || null
      const { inputs, members } = formOf(chosenFields(type, tag), entered, [...outer, name])
      if (isOmittable(field) && inputs.every((input) => !entered.get(input.path)))
        return { inputs: inputs.map((input) => ({ ...input, isMissing: false })), members: [] }
      return { inputs, members: [memberOf(name, `{${members.join()}}`)] }
    }
    const text = entered.get(path) ?? ''
    const options = type.kind === 'union' ? type.values : type.kind === 'bool' ? ['false', 'true'] : undefined
    const described = `${options ? '' : formatType(field.type)}${defaultText ? ` = ${defaultText}` : ''}`.trim()
    const isOmitted = text === '' && (isOmittable(field) || (type.kind === 'any' && outer.length > 0))
    const isMissing = text === '' && !isOmitted && type.kind !== 'string'
    return {
      inputs: [{ path, hint: [described, doc].filter(Boolean).join(' – '), options, isMissing }],
      members: isOmitted ? [] : [memberOf(name, jsonOf(text, type))],
    }
  })
  return { inputs: forms.flatMap(({ inputs }) => inputs), members: forms.flatMap(({ members }) => members) }
}

/** For a union, these are its tag, and the fields of the variant that the tag selects. */
function chosenFields(type: RecordType, tagValue: string | null): readonly Field[] {
  const tag = type.variants && fieldNamed(type, type.variants.tag)
  const own = variantFor(type, tagValue)?.fields ?? []
  return tag ? [tag, ...own.filter(({ name }) => name !== tag.name)] : own
}

/** A string needs no quotes. Any other text that is not JSON also becomes a string, which the check then reports. */
function jsonOf(text: string, declared: Type | undefined): string {
  const type = declared && required(declared)
  return type?.kind === 'string' || type?.kind === 'union' || !isJson(text) ? JSON.stringify(text) : text
}

function memberOf(name: string, json: string): string {
  return `${JSON.stringify(name)}:${json}`
}
