import { copyFileSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { crashTests, storageTests } from 'decree/conformance'
import { fileStorage } from './file-storage.js'

function create() {
  const directory = mkdtempSync(join(tmpdir(), 'storage-'))
  let path = join(directory, 'data')
  const crash = () => {
    copyFileSync(path, `${path}+`)
    path += '+'
    return fileStorage(path)
  }
  return { storage: fileStorage(path), crash, remove: () => rmSync(directory, { recursive: true }) }
}

for (const { name, run } of [...storageTests(create), ...crashTests(create)]) test(name, run)
