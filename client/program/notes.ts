import { escapeInvisible } from '../../lang/tools/visible.ts'
import type { Notes } from '../../proto/gen/decree/v1/store.ts'
import type { Note } from '../errors.ts'

/** Extracts the notes (warnings about the program) from a response. Older servers send none. */
export function notesIn({ notes }: { readonly notes?: Notes | undefined }): readonly Note[] {
  return (notes?.notes ?? []).flatMap(({ message, position }) =>
    position === undefined ? [] : [{ message: escapeInvisible(message), position }],
  )
}
