import { limits } from '../../lang/limits.ts'
import { type Choices, chosen } from './choices.ts'
import { layOut } from './print.ts'
import { TreeMaker } from './random-tree.ts'
import { render } from './spelling.ts'

/** Program texts in random styles, with comments in any position. */
export const randomTexts = chosen((choices: Choices) => {
  const maker = new TreeMaker(choices)
  const { tokens } = layOut(maker.program(), maker.literals, choices)
  return render(tokens, choices)
}).filter((text) => Buffer.byteLength(text) < limits.programBytesMax / 4)
