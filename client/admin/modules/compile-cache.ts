import { limits } from '../../../lang/limits.ts'
import { Lru } from '../../../lang/lru.ts'
import { compileModule, type Module } from '../../../lang/module/module.ts'

/** Bounded by the length of the sources. */
const compiled = new Lru<Module>(limits.moduleBytesMax)

/** Like `compileModule`. `dev` needs each version twice: to check it and to deploy it. */
export function compileCached(source: string): Module {
  const known = compiled.get(source)
  if (known !== undefined) return known
  const module = compileModule(source)
  compiled.add(source, module, source.length)
  return module
}
