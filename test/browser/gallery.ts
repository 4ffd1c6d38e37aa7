import { join } from 'node:path'
import type { Page } from 'playwright-core'
import { loadSampleData, runWorkload } from './shop.ts'
import type { ConsoleFixture } from './stage.ts'

const WIDTHS = [1_440, 900, 390]
const HEIGHT = 900
const SCHEMES = ['light', 'dark'] as const
/** How long to run the workload before taking screenshots, in ms. */
const WORK_MS = 10_000

/** A console page to capture. The page counts as loaded once it contains `text`. */
type PageSpec = readonly [name: string, url: string, text: string]

const PAGES: readonly PageSpec[] = [
  ['cluster', '#/cluster/', 'Programs by cost'],
  ['data', '#/data/', 'Rows 1'],
  ['search', '#/data/ser', 'Rows 1'],
  ['table', '#/data/?folder=order/', 'refunded'],
  ['row', '#/data/?folder=order/&filter=status:paid&key=order/10003', 'revision'],
  ['owner', '#/data/?folder=lock/&key=worker/mailer', 'Owns'],
  ['value', '#/data/?key=user/ada', 'newsletter'],
  ['string', '#/data/?key=config/mail/welcome', 'Yours'],
  ['bytes', '#/data/?key=logo.png', '000010'],
  ['programs', '#/programs/', 'increment'],
  ['watch', '#/watch/', 'No watch is running'],
  ['admin', '#/admin/', 'Download a backup'],
]
const PAGES_WITHOUT_MAJORITY: readonly PageSpec[] = PAGES.map(([name, url]) => [`${name}-outage`, url, 'No majority'])

/**
 * Takes screenshots of every page at every width, in light and dark mode. Then kills a majority of the nodes and
 * repeats the screenshots.
 */
export async function captureGallery(stage: ConsoleFixture, folder: string): Promise<void> {
  await loadSampleData(stage.db)
  await runWorkload(stage.db, performance.now() + WORK_MS)
  await capturePages(stage, folder, PAGES)
  const [, ...others] = stage.cluster.addresses
  await Promise.all(others.map((address) => stage.cluster.kill(address)))
  await capturePages(stage, folder, PAGES_WITHOUT_MAJORITY)
}

async function capturePages(stage: ConsoleFixture, folder: string, places: readonly PageSpec[]): Promise<void> {
  for (const width of WIDTHS) {
    const isPhone = width < 400
    const page = await stage.visit('', { viewport: { width, height: HEIGHT }, isMobile: isPhone, hasTouch: isPhone })
    for (const [name, url, text] of places) {
      await page.evaluate(`location.hash = ${JSON.stringify(url)}`)
      await waitForText(page, text)
      for (const colorScheme of SCHEMES) {
        await page.emulateMedia({ colorScheme })
        await page.screenshot({ path: join(folder, `${name}-${width}-${colorScheme}.png`) })
      }
    }
    await stage.leave(page)
  }
}

/**
 * Waits until `text` is in the DOM. The text need not be visible, because a phone shows only one pane of the Data page.
 */
async function waitForText(page: Page, text: string): Promise<void> {
  await page.getByText(text).first().waitFor({ state: 'attached' })
}
