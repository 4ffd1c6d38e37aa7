import { basename, dirname, join, resolve } from 'node:path'
import { limits } from '../../../lang/limits.ts'
import type { ModuleFile } from '../../../lang/module/files.ts'
import { headerOf } from '../../../lang/parse/header.ts'
import { FILE_MARKER } from '../../../lang/source.ts'
import { ifReadable, isSourceName, readUnrequested, sourceNames } from '../../program/module-files.ts'

/**
 * Finds the other files of the module to which a file with this text belongs. A file that declares mostly the same
 * names is another version of the module instead, unless the directory is named after the module.
 * `unsaved` contains an editor's texts, by path.
 */
export function siblingsOf(
  path: string,
  text: string,
  unsaved: ReadonlyMap<string, string> = new Map(),
): readonly ModuleFile[] {
  const directory = dirname(path)
  const module = moduleOf(text)
  const own = declaredNames(text)
  if (module === undefined || !isSourceName(basename(path))) return []
  const open = [...unsaved.keys()].filter((each) => dirname(each) === directory).map((each) => basename(each))
  const names = new Set([...(ifReadable(() => sourceNames(directory)) ?? []), ...open.filter(isSourceName)])
  names.delete(basename(path))
  const siblings = [...names]
    .slice(0, limits.moduleFilesMax)
    .map((name) => ({ name, text: unsaved.get(join(directory, name)) ?? readUnrequested(join(directory, name)) }))
    .filter((file) => moduleOf(file.text) === module)
  if (basename(resolve(directory)) === module) return siblings
  return siblings.filter((file) => {
    const theirs = declaredNames(file.text)
    return 2 * [...theirs].filter((name) => own.has(name)).length < Math.max(1, own.size, theirs.size)
  })
}

/** The output of `modules show` is a whole module already. */
function moduleOf(text: string): string | undefined {
  return text.includes(FILE_MARKER) ? undefined : headerOf(text)?.name
}

/** An estimate that also works for unfinished code. */
function declaredNames(text: string): ReadonlySet<string> {
  return new Set(text.match(/\b(program|key|type|index) \w+(?=\(| =| of )/g))
}
