import { withSourcePositions } from '../diagnostics/blame.ts'
import { parseIncrementally } from '../parse/incremental.ts'
import { treeOf } from '../parse/parse.ts'
import { scan } from '../parse/scan.ts'
import { ResolvedModule } from './resolve.ts'

/**
 * Returns a module's keys and indexes, or undefined if the text is not a module. This is much faster than compiling,
 * because the programs are not parsed. Throws a LanguageError if the other declarations are invalid.
 */
export function dataModelOf(text: string): Pick<ResolvedModule, 'name' | 'keys' | 'indexes'> | undefined {
  return withSourcePositions(text, true, () => {
    const { shape, literals } = scan(text)
    const tree = treeOf(parseIncrementally(shape, { skipsPrograms: true }))
    return tree.type === 'module' ? new ResolvedModule(tree, literals) : undefined
  })
}
