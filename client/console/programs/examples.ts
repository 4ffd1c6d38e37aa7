import { compileModule } from '../../../lang/module/module.ts'
import { format } from '../../../lang/tools/format.ts'
import type { ParameterInputs } from './parameters.ts'

/** A program from the recipes in the documentation. */
export interface Example {
  /** The heading under which the program appears. */
  readonly topic: string
  readonly name: string
  readonly program: string
  readonly entered: ParameterInputs
}

/** Matches a heading, or a code block that contains a module. */
const PART = /^## (.+)$|^```decree \w+\.decree\n([\s\S]*?)^```$/gm

/** Matches a program that has example arguments, such as `// Example: name=visits by=1`. */
const EXAMPLE = /^\/\/ Example: (.+)\nexport program (\w+)/gm

/** Matches an argument without spaces. Its value may be quoted for a shell. */
const ARGUMENT = /(\w+)='?([^\s']+)/g

/**
 * Extracts the programs with example arguments from the text of docs/recipes.md. Each becomes a module with one export,
 * which runs without a deployment unless it reads an index.
 */
export function examplesIn(recipes: string): readonly Example[] {
  let topic = ''
  const examples: Example[] = []
  for (const [, heading, source = ''] of recipes.matchAll(PART)) {
    topic = heading ?? topic
    for (const [, given = '', name = ''] of source.matchAll(EXAMPLE)) {
      const program = compileModule(source).programs.find((each) => each.name === name)
      if (program === undefined) throw new Error(`the recipe "${topic}" does not export ${name}`)
      const entered = Object.fromEntries(Array.from(given.matchAll(ARGUMENT), (match) => match.slice(1)))
      examples.push({ topic, name, program: format(program.text).trimEnd(), entered })
    }
  }
  return examples
}
