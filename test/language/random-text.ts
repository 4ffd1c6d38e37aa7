import { limits } from '../../lang/limits.ts'
import { arbitraryFrom, type Choices } from './choices.ts'
import { layOut } from './print.ts'
import { TreeGenerator } from './random-tree.ts'
import { render } from './spelling.ts'

/** Generates the source code of random programs, with random formatting and randomly placed comments. */
export const randomTexts = arbitraryFrom((choices: Choices) => {
  const maker = new TreeGenerator(choices)
  const { tokens } = layOut(maker.program(), maker.literals, choices)
  return render(tokens, choices)
}).filter((text) => Buffer.byteLength(text) < limits.programBytesMax / 4)
