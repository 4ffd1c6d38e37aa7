import { Catalog } from '../indexes/catalog.ts'
import { definitionOf } from '../indexes/definition.ts'
import { compileModule } from '../module/module.ts'

/** Returns the catalog of an empty store to which the module has been deployed. */
export function catalogOf(source: string): Catalog {
  const { name, indexes } = compileModule(source)
  return new Catalog(
    indexes.map((index, at) => ({
      id: at + 1,
      name: `${name}.${index.name}`,
      state: 'ready',
      text: definitionOf(index),
    })),
  )
}
