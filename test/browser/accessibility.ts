import axe from 'axe-core'
import type { Page } from 'playwright-core'

const RULES: axe.RunOnly = {
  type: 'tag',
  values: ['wcag2a', 'wcag2aa', 'wcag21a', 'wcag21aa', 'wcag22aa', 'best-practice'],
}

/** Returns one line for each WCAG 2.2 AA violation on the page. Checks contrast in both light and dark mode. */
export async function accessibilityViolations(page: Page): Promise<readonly string[]> {
  if (!(await page.evaluate('"axe" in globalThis'))) await page.evaluate(axe.source)
  const found = await runAxe(page, RULES)
  await page.emulateMedia({ colorScheme: 'dark' })
  const dark = await runAxe(page, { type: 'rule', values: ['color-contrast'] })
  await page.emulateMedia({ colorScheme: 'light' })
  return [...found, ...dark]
}

async function runAxe(page: Page, runOnly: axe.RunOnly): Promise<readonly string[]> {
  const { violations } = await page.evaluate((only) => {
    const tester = (globalThis as unknown as { readonly axe: typeof axe }).axe
    return tester.run({ runOnly: only, resultTypes: ['violations'] })
  }, runOnly)
  return violations.flatMap(({ id, help, nodes }) => nodes.map(({ html }) => `${id}: ${help}: ${html}`))
}
