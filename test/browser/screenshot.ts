import { captureGallery } from './gallery.ts'
import { loadSampleData, runWorkload } from './shop.ts'
import { ConsoleFixture } from './stage.ts'

// Regenerates the web console screenshots in `docs/`. Run it with `node scripts/launch.mjs test/browser/screenshot`. To
// capture every page of the console instead, pass an output directory as the argument.

const VIEW = { viewport: { width: 1_440, height: 800 }, colorScheme: 'light' } as const
const ADDRESSES = ['127.40.0.1:50051', '127.40.0.2:50051', '127.40.0.3:50051']
/** How long to run the workload before taking screenshots, in ms. */
const WORK_MS = 75_000
const CALLERS = 8

/** Takes the screenshots that appear in the documentation. */
async function captureDocScreenshots(stage: ConsoleFixture): Promise<void> {
  const page = await stage.visit('#/cluster/', VIEW)
  const startMs = performance.now()
  const working = Array.from({ length: CALLERS }, () => runWorkload(stage.db, startMs + WORK_MS))
  const [, , last = ''] = ADDRESSES
  await page.waitForTimeout(WORK_MS * 0.5)
  await stage.cluster.kill(last)
  await page.waitForTimeout(WORK_MS * 0.1)
  stage.cluster.start(last)
  await page.getByText(`${last} was unreachable`).first().waitFor()
  await page.waitForTimeout(startMs + WORK_MS * 0.95 - performance.now())
  await page.screenshot({ path: 'docs/operating/console.png' })
  await Promise.all(working)

  await loadSampleData(stage.db)
  const data = await stage.visit('#/data/?folder=order/', VIEW)
  await data.getByRole('treeitem', { name: 'order/ 15,000 keys' }).waitFor()
  await data.getByText('+ keys').first().waitFor({ state: 'detached' })
  await data.getByText('Rows 1–50').waitFor()
  await data.getByRole('status').getByText('3 of 3 nodes up').waitFor()
  await data.screenshot({ path: 'docs/console.png' })
}

const [folder] = process.argv.slice(2)
const stage = await ConsoleFixture.open(ADDRESSES)
try {
  await (folder === undefined ? captureDocScreenshots(stage) : captureGallery(stage, folder))
} finally {
  await stage.close()
}
