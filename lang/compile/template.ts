import type { Template } from '../ast.ts'
import { BuiltinCall } from '../builtins/call.ts'
import { toText } from '../builtins/conversions.ts'
import { costs } from '../limits.ts'
import type { Compile, Evaluate } from './evaluate.ts'

/** Compiles a template string, `$"text {value} text"`. */
export function compileTemplate({ texts, values, at }: Template, compile: Compile): Evaluate {
  const slots = texts.map(({ slot }) => slot)
  const placeholders = values.map((value) => ({ evaluate: compile(value), at: value.at }))
  return (frame) => {
    const call = new BuiltinCall(SUBJECT, frame, at)
    let text = ''
    let bytes = 0
    const append = (part: string): void => {
      const partBytes = Buffer.byteLength(part)
      bytes += partBytes
      call.checkBytes(bytes)
      call.weigh(partBytes)
      text += part
    }
    for (const [index, slot] of slots.entries()) {
      append(frame.literals[slot] as string)
      const placeholder = placeholders[index]
      if (placeholder === undefined) break
      const value = placeholder.evaluate(frame)
      frame.step(placeholder.at, value instanceof Uint8Array ? costs.call : costs.step)
      append(toText(value, new BuiltinCall(SUBJECT, frame, placeholder.at)))
    }
    return text
  }
}

const SUBJECT = '$"{x}"'
