import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { ACCESS_KEY, ANONYMOUS, callerWith, Tokens } from '../access/index.ts'
import { openDiskStore } from '../store/index.ts'
import { merge, NODE } from '../store/testing/conformance.ts'
import { AccessControl } from './access-control.ts'

const USER = callerWith('user secret')
const TOKENS = new Tokens([
  { name: 'user', hash: USER.hash, read: [''], write: [], isAdmin: true, expiresMs: null, createdMs: 0 },
])

it.each([
  ['still accepts a cached token', true, 'user'],
  ['rejects all callers if it never loaded the tokens', false, undefined],
])('after the store is closed, access control %s', async (_, hasLoadedTokens, name) => {
  const directory = mkdtempSync(join(tmpdir(), 'decree-access-'))
  try {
    const store = await openDiskStore(directory)
    await store.write([{ type: 'identity', id: NODE }, merge(1, { entries: { [ACCESS_KEY]: TOKENS.encode() } })])
    const access = new AccessControl(store.view, NODE, undefined)
    if (hasLoadedTokens) expect(access.authenticate(ANONYMOUS, null, 0)).toBeNull()
    access.freeze()
    await store.close()
    expect(access.authenticate(ANONYMOUS, null, 0)).toBeNull()
    expect(access.authenticate(USER, null, 0)?.name).toBe(name)
  } finally {
    rmSync(directory, { recursive: true })
  }
})
