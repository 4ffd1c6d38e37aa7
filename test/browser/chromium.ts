import { existsSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { type Browser, type BrowserContextOptions, chromium, type Page } from 'playwright-core'

/** Flags that disable browser activity unrelated to the page under test. */
const QUIET_FLAGS = [
  '--disable-gpu',
  '--disable-quic',
  '--no-first-run',
  '--disable-background-networking',
  '--disable-component-update',
  '--disable-sync',
]

/** A headless browser. Runs `chromium`, unless the environment variable `DECREE_CHROMIUM` names another executable. */
export class Chromium {
  readonly #browser: Browser
  readonly #errors: string[] = []
  #visits = 0

  private constructor(browser: Browser) {
    this.#browser = browser
  }

  static async start(): Promise<Chromium> {
    return new Chromium(await chromium.launch({ executablePath: findChromium(), args: QUIET_FLAGS }))
  }

  /** Opens a page in a fresh browser context, with no cookies, storage or cache. */
  async visit(url: string, options: BrowserContextOptions = {}): Promise<Page> {
    const context = await this.#browser.newContext(options)
    if (TRACES !== '') await context.tracing.start({ screenshots: true, snapshots: true })
    const page = await context.newPage()
    page.setDefaultTimeout(30_000)
    page.on('pageerror', (error) => this.#errors.push(String(error)))
    page.on('console', (message) => {
      // Ignore console errors about failed requests. Tests detect failed requests by checking what the page displays.
      const isRequest = /Failed to load resource|net::ERR/.test(message.text())
      if (message.type() === 'error' && !isRequest) this.#errors.push(message.text())
    })
    await page.goto(url)
    return page
  }

  /** Closes a page, and saves its trace if `DECREE_TRACES` names a directory. */
  async leave(page: Page): Promise<void> {
    const context = page.context()
    this.#visits += 1
    if (TRACES !== '') await context.tracing.stop({ path: join(TRACES, `${process.pid}-${this.#visits}.zip`) })
    await context.close()
  }

  /** Errors reported by the browser: exceptions and content security policy violations. */
  get errors(): readonly string[] {
    return this.#errors
  }

  async close(): Promise<void> {
    const contexts = this.#browser.contexts()
    await Promise.all(contexts.flatMap((context) => context.pages()).map((page) => this.leave(page)))
    await this.#browser.close()
  }
}

const { DECREE_TRACES: TRACES = '' } = process.env

function findChromium(): string {
  const { DECREE_CHROMIUM: given, PATH = '' } = process.env
  if (given) return given
  const found = PATH.split(delimiter)
    .map((folder) => join(folder, 'chromium'))
    .find(existsSync)
  if (found === undefined) throw new Error('chromium was not found in PATH; set DECREE_CHROMIUM to its location')
  return found
}
