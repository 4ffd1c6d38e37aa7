import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'

const HERE = import.meta.dirname
const PAGES = ['admin', 'cluster', 'keys', 'programs', 'watch']

/** Reads every file in the page's directory whose name ends with `ending`. */
function textsOf(page: string, ending: string): readonly string[] {
  const files = readdirSync(join(HERE, page), { recursive: true, encoding: 'utf8' })
  return files.filter((file) => file.endsWith(ending)).map((file) => readFileSync(join(HERE, page, file), 'utf8'))
}

/** Returns the global class names that are defined in a page's CSS files. */
function styledBy(page: string): readonly string[] {
  return textsOf(page, '.css').flatMap((css) =>
    Array.from(css.matchAll(/^ *\.([\w-]+)\S*(?: \{|,)$/gm), ([, name = '']) => name),
  )
}

/** The classes that appear literally in a page's `class` attributes. */
function usedBy(page: string): ReadonlySet<string> {
  const attributes = textsOf(page, '.tsx').flatMap((code) => code.match(/\bclass=("[^"]*"|\{[^}]*\})/g) ?? [])
  return new Set(attributes.flatMap((attribute) => attribute.match(/[\w-]+/g) ?? []))
}

test("a page's styles, which stay loaded after navigation, do not affect other pages", () => {
  const leaks = PAGES.flatMap((page) =>
    PAGES.flatMap((other) => {
      const used = usedBy(other)
      return page === other
        ? []
        : styledBy(page).flatMap((name) => (used.has(name) ? [`.${name} of ${page} in ${other}`] : []))
    }),
  )
  expect([...new Set(leaks)]).toEqual([])
})
