import { isJson, type ParameterInputs } from './parameters.ts'

/** A program from the recipes in the documentation. */
export interface Example {
  /** The heading under which the program appears. */
  readonly topic: string
  readonly name: string
  readonly program: string
  readonly entered: ParameterInputs
}

/** Matches a heading, or a code block that contains a named program. A module's block has a file name instead. */
const PART = /^## (.+)$|^```decree ([\w-]+)\n([\s\S]*?)^```$/gm

/** Matches a comment with parameter values on a program's first line, such as `// $key = "visits"`. */
const PARAMETERS = /^\/\/ (\$.+)\n/

/** Extracts the named programs from the text of docs/recipes.md. */
export function examplesIn(recipes: string): readonly Example[] {
  let topic = ''
  const examples: Example[] = []
  for (const [, heading, name, text = ''] of recipes.matchAll(PART)) {
    if (heading !== undefined) topic = heading
    else if (name !== undefined) {
      const given = PARAMETERS.exec(text)?.[1] ?? ''
      examples.push({
        topic,
        name,
        program: text.replace(PARAMETERS, '').trimEnd(),
        entered: parseParameterValues(given),
      })
    }
  }
  return examples
}

/** Parses a list of parameter values, such as `$key = "visits", $by = 1`. */
function parseParameterValues(text: string): ParameterInputs {
  const pairs = text === '' ? [] : text.split(/, (?=\$\w+ = )/)
  return Object.fromEntries(
    pairs.map((pair) => {
      const [name = '', value = ''] = pair.split(/ = (.*)/s)
      return [name.slice(1), unquoteIfSafe(value)]
    }),
  )
}

/** Unquotes a JSON string, unless its contents could be mistaken for JSON, as in `"12"`. */
function unquoteIfSafe(json: string): string {
  const value: unknown = JSON.parse(json)
  return typeof value === 'string' && !isJson(value) ? value : json
}
