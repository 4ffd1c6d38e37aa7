import { describe, expect, test } from 'vitest'
import { errorOf } from '../testing/errors.ts'
import { Memory } from '../testing/memory.ts'

/** Runs a program against a store that has two tenants with two keys each, and returns the keys that remain. */
function remaining(text: string): readonly string[] {
  const memory = new Memory()
  memory.run('for key in ["t/a/1", "t/a/2", "t/b/1", "t/b/2"] { put key 1; }')
  memory.run(`j = {tenant: "a"}; ${text}`)
  return Array.from(memory.scan('', ''), ([key]) => key)
}

describe('delete scan', () => {
  test.each([
    'delete scan ("t/" + j.tenantId);',
    'delete scan (j.root + "t/");',
    'delete scan ("t" + j.tenantId + "/");',
    'prefix = "t/" + j.tenantId; delete scan prefix;',
    'prefix = "t/"; prefix += j.tenantId; delete scan prefix;',
    'for prefix in ["t/" + get "absent"] { delete scan prefix; }',
    'delete scan (lower("T/" + j.tenantId));',
    'all = []; all = append(all, "t/" + j.tenantId); delete scan (all[0]);',
    'delete scan "t/" from (j.tenantId + "/");',
  ])('rejects an operand that was built by adding null: %s', (text) => {
    expect(errorOf(() => remaining(text))).toMatchObject({
      code: 'invalid_key',
      message: expect.stringContaining('was built by adding null'),
    })
  })

  test.each([
    'delete scan ("t/" + j.tenant);',
    'delete scan ("t/a" + (j.part ?? ""));',
    'other = "t/a" + j.part; delete scan "t/a";',
    'prefix = "t/a"; note = prefix + j.note; delete scan prefix;',
    'prefix = "t/" + j.tenantId; prefix = "t/a"; delete scan prefix;',
    'for part in ["t", "a"] { prefix += part + "/"; } delete scan prefix;',
    'put "t/a/1" get "absent" + "x"; delete scan ("t/" + j.tenant) to null;',
  ])('accepts an operand without null: %s', (text) => {
    expect(remaining(text)).toEqual(['t/b/1', 't/b/2'])
  })

  test.each(['to ""', 'to "" reverse', 'from "" to "" limit 3', 'to "" after "t/b" reverse'])(
    'deletes nothing with %s, because no key sorts before the empty string',
    (clauses) => {
      expect(remaining(`delete scan "t/" ${clauses};`)).toHaveLength(4)
      expect(remaining(`for key, value in scan "t/" ${clauses} { delete key; }`)).toHaveLength(4)
    },
  )
})
