import { abbreviate } from '../../lang/diagnostics/abbreviate.ts'
import { calledName } from '../../lang/module/names.ts'
import type { Program as WireProgram } from '../../proto/gen/decree/v1/store.ts'
import { DRY_RUN_PREFIX } from '../../proto/wire/modules.ts'
import { checkObject, invalid } from '../arguments.ts'
import { DecreeError } from '../errors.ts'
import type { CallOptions } from '../session/call.ts'
import { checkText, encodeValue, type Input, type Storable } from '../value.ts'
import type { EncodedValue } from '../wire/encoded-value.ts'
import type { NoteWarningsOption } from './note-warnings.ts'

/** A program's parameter values, by name. For example, `{ id: 7 }` sets the parameter `$id` to 7. */
export type Parameters = { readonly [name: string]: Input }

/** The text of a program and the values of its parameters. */
export interface Program {
  readonly text: string
  readonly parameters: Parameters
}

/** Options of `Database.run`. */
export interface RunOptions extends CallOptions, NoteWarningsOption {
  /**
   * If false, the result's `reads` is empty. The values that the program reads are then neither sent nor recorded, and
   * do not count toward the result size limit. Default true.
   */
  readonly reads?: boolean | undefined
}

/**
 * Creates a program from a template literal. Each `${value}` becomes a parameter (`$p0`, `$p1`, …) and is never spliced
 * into the text. Programs that differ only in their values therefore have the same text, which the server compiles only
 * once.
 *
 * Templates cannot be nested. Throws `invalid_argument` if a value is itself a template, or a list that contains one.
 */
export function program<T extends readonly unknown[]>(
  strings: TemplateStringsArray,
  ...values: { readonly [Index in keyof T]: Storable<T[Index]> }
): Program
export function program(strings: TemplateStringsArray, ...values: readonly Input[]): Program
export function program(strings: TemplateStringsArray, ...values: readonly Input[]): Program {
  let text = strings[0] ?? ''
  const parameters: [string, Input][] = []
  values.forEach((value, index) => {
    if (Array.isArray(value) ? value.some(isTemplate) : isTemplate(value)) {
      throw invalid(`value ${index + 1} of the template contains another program; templates cannot be nested`)
    }
    const following = strings[index + 1] ?? ''
    // If a letter or digit follows the parameter, insert a space so that the character does not become part of the
    // parameter's name.
    text += /^\w/.test(following) ? `$p${index} ${following}` : `$p${index}${following}`
    parameters.push([`p${index}`, value])
  })
  return Object.defineProperty({ text, parameters: Object.fromEntries(parameters) }, TEMPLATE, { value: true })
}

/**
 * Marks the templates created by `program()`, in any copy of the library. Checking an object's fields would not identify
 * a template, because an ordinary map can have the same fields.
 */
const TEMPLATE = Symbol.for('decree.template')

function isTemplate(value: Input): boolean {
  return typeof value === 'object' && value !== null && TEMPLATE in value
}

/**
 * Encodes a program for the wire. Throws `invalid_argument` if the program text or a parameter is invalid.
 *
 * `omitReads` asks the server to leave the result's `reads` empty.
 * Set `warnsOfLimits` for a program that the user wrote; see `Program` in store.proto.
 */
export function encodeProgram(
  text: string,
  parameters: { readonly [name: string]: Input | EncodedValue } = {},
  omitReads = false,
  warnsOfLimits?: boolean,
): WireProgram {
  if (typeof text !== 'string') throw invalid('a program must be a string')
  checkObject(parameters, 'the parameters')
  return {
    text: checkText(text, 'the program'),
    parameters: Object.entries(parameters).map(([name, value]) => {
      if (!/^[A-Za-z_][A-Za-z0-9_]*$/.test(name)) {
        throw invalid(`${JSON.stringify(abbreviate(name))} is not a valid parameter name: use letters, digits and _`)
      }
      return { name, value: encodeValue(value, `$${name}`) }
    }),
    omitReads: omitReads || undefined,
    warnsOfLimits,
  }
}

/**
 * Whether the program might write. The check is conservative: it looks for `put` or `delete` wherever a statement can
 * begin. A call to a stored program always counts as a possible write, because a deployment can replace that program at
 * any time.
 */
export function mayWrite(text: string): boolean {
  return !text.startsWith(DRY_RUN_PREFIX) && (WRITES.test(text) || calledName(text) !== undefined)
}

/**
 * Matches `put` or `delete` where a statement can begin: at the start, or after whitespace, a comment or one of `;{}`.
 */
const WRITES = /(?:^|[\s;{}]|\*\/)(?:put|delete)\b/

/**
 * Adds a hint to an unused-parameter error if the parameter appears inside a string literal. Returns other errors
 * unchanged.
 */
export function explainUnused(error: unknown, text: string): unknown {
  if (!(error instanceof DecreeError) || error.code !== 'unknown_parameter') return error
  const name = error.subject
  const strings = text.match(COMMENT_OR_STRING)?.filter((part) => !part.startsWith('/')) ?? []
  if (name === undefined || !strings.some((part) => new RegExp(`\\$${name}(?!\\w)`).test(part))) return error
  const placeholder = /^p(\d+)$/.exec(name)
  const which = placeholder === null ? `$${name}` : `$${name}, value ${Number(placeholder[1]) + 1} of the template,`
  const written = placeholder === null ? `$${name}` : `\${value}`
  const message = `${which} is inside a string, where it is only text; write ("…" + ${written})`
  return new DecreeError(error.code, message, { outcome: error.outcome, cause: error })
}

const COMMENT_OR_STRING = /\/\/[^\r\n]*|\/\*[\s\S]*?\*\/|"(?:\\[\s\S]|[^"\\])*"|'(?:\\[\s\S]|[^'\\])*'/g
