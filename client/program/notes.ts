import { withOptionalFile, withoutPosition } from '../../lang/source.ts'
import { escapeInvisible } from '../../lang/tools/visible.ts'
import type { Notes } from '../../proto/gen/decree/v1/store.ts'
import type { Note } from '../errors.ts'

/** Extracts the notes (warnings about the program) from a response. */
export function notesIn({ notes }: { readonly notes?: Notes | undefined }): readonly Note[] {
  return (notes?.notes ?? []).flatMap(({ message, position }) =>
    position === undefined ? [] : [{ message: escapeInvisible(message), position: withOptionalFile(position) }],
  )
}

/** Returns the warnings about indexes that did not apply to a write, without their positions in the program. */
export function indexGapsIn({ notes }: { readonly notes?: Notes | undefined }): readonly string[] {
  return (notes?.notes ?? []).flatMap(({ message, isIndexGap }) =>
    isIndexGap ? escapeInvisible(withoutPosition(message)) : [],
  )
}
