import { readdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'

const FOLDER = 'dist/client/console/assets'
/** The limit on the total size of the web console's JavaScript files. A second copy of the parser must not fit. */
const BYTES_MAX = 950_000

it('keeps the total script size within the limit', () => {
  const scripts = readdirSync(FOLDER).filter((name) => name.endsWith('.js'))
  const bytes = scripts.reduce((total, name) => total + statSync(join(FOLDER, name)).size, 0)
  expect(bytes).toBeGreaterThan(0)
  expect(bytes).toBeLessThan(BYTES_MAX)
})
