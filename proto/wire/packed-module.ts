// Each stored program contains its helpers and types, so the programs of a large module repeat each other many times.
import type { StoredModule } from '../gen/decree/v1/store.ts'

/** A run of line breaks, or a line with the indented lines that follow it, which is usually one declaration. */
const PIECE = /\n{1,200}|[^\n]+(?:\n[ })][^\n]*)*/g

/** Replaces the programs' texts with `packed`. */
export function packModule(module: StoredModule): StoredModule {
  const indexes = new Map<string, number>()
  const indexOf = (piece: string) => indexes.get(piece) ?? indexes.set(piece, indexes.size).size - 1
  const texts = module.programs.map(({ text }) => ({ pieces: text.match(PIECE)?.map(indexOf) ?? [] }))
  const programs = module.programs.map((program) => ({ ...program, text: '' }))
  return { ...module, programs, packed: { pieces: [...indexes.keys()], texts } }
}

/** Returns the text of the program at `index`. Returns undefined if it is missing, or unpacks to more than `lengthMax`. */
export function programText({ programs, packed }: StoredModule, index: number, lengthMax: number): string | undefined {
  if (packed === undefined) return programs[index]?.text
  const pieces = packed.texts[index]?.pieces.map((piece) => packed.pieces[piece])
  const length = pieces?.reduce((sum, piece) => sum + (piece?.length ?? Number.POSITIVE_INFINITY), 0) ?? 0
  return length <= lengthMax ? pieces?.join('') : undefined
}
