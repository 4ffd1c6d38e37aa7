import { parametersIn } from '../../../lang/tools/parameters.ts'
import { typeOf, type ValueType } from '../api/json-text.ts'

/** The text entered for each parameter, keyed by the parameter's name without `$`. */
export type ParameterInputs = Readonly<Record<string, string>>

/**
 * Returns the type of an entered value. As with `client --param`, text that is not valid JSON is treated as a string.
 */
export function kindOf(entered: string): ValueType {
  return isJson(entered) ? typeOf(entered.trim()) : 'string'
}

/** Builds the request body that runs the program. Numbers are sent as entered, with no loss of precision. */
export function runBody(
  program: string,
  entered: ParameterInputs,
  sent = { text: program, parameterPrefix: '' },
): string {
  const parameters = parametersIn(program).map((name) => {
    const value = entered[name] ?? ''
    return `${JSON.stringify(sent.parameterPrefix + name)}:${isJson(value) ? value : JSON.stringify(value)}`
  })
  return `{"program":${JSON.stringify(sent.text)},"parameters":{${parameters.join()}}}`
}

export function isJson(text: string): boolean {
  try {
    JSON.parse(text)
    return true
  } catch {
    return false
  }
}
