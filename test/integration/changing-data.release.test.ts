import { expect, it } from 'vitest'
import { openLocal } from '../../client/local.ts'
import { describeStores, migration, sumOf, TIMES_100 } from './filled-stores.ts'

describeStores((engine, filled) => {
  it.each([
    ['abort "no";', 'the program aborted with "no"'],
    ['v = v / (v - 1);', 'm.up: '],
  ])('a migration stops at the key for which it runs %s and resumes there', async (failure, why) => {
    const db = await filled(100)
    await expect(db.migrate('n/', migration(`if k == "n/157" { ${failure} } put k v * 100;`))).rejects.toMatchObject({
      subject: 'n/157',
      message: expect.stringContaining(`"n/157": ${why}`),
    })
    expect(await sumOf(db)).toBe(57 * 100 + 43)
    expect(await db.migrate('n/', TIMES_100)).toMatchObject({ keys: 100, hasProgramChanged: true })
    expect(await sumOf(db)).toBe(10_000)
  })

  it('a migration skips the keys that it creates, and its progress', async () => {
    const db = await filled(40)
    expect(await db.migrate('', migration('delete k; put ("n/z" + k) v * 100;'))).toMatchObject({ keys: 40 })
    expect(await sumOf(db)).toBe(4_000)
  })

  it('a migration deletes the list of a run that had the wrong prefix', async () => {
    const db = await filled(600)
    await expect(db.migrate('n/', migration('if k == "n/100" { abort 0; } put k v;'))).rejects.toThrow('n/100')
    expect(await db.migrate('n/20', TIMES_100)).toMatchObject({ keys: 10, skipped: 0 })
    expect(await db.count('migration/')).toBe(1)
  })

  it('a migration that 0.3.0 began converts no key twice', async () => {
    const db = await filled(1)
    const state = { prefix: 'n/', hash: '', after: 'n/0', finished: false, keys: 1, skipped: 0, madePermanent: 0 }
    await db.run('put $at 0; put $at set($state, "start", revision $at);', { at: 'migration/m', state })
    await db.put('n/z', 100)
    await db.put('n/z', 100)
    if (engine === 'PostgreSQL') {
      await expect(db.migrate('n/', TIMES_100)).rejects.toThrow('may be converted already')
      await db.run('delete "n/z"; put "n/z" 100;')
    }
    expect(await db.migrate('n/', TIMES_100)).toMatchObject({ keys: 2, skipped: 1 })
    expect(await sumOf(db)).toBe(200)
  })

  it.each([
    ['return v + 1;', true],
    ['if v == 2 { put k 3; }', true],
    ['if k == "n/159" { put "index" k; }', undefined],
  ])('a migration reports whether %s wrote nothing', async (body, expected) => {
    const db = await filled(60)
    const { keys, wroteNothing } = await db.migrate('n/', migration(body))
    expect([keys, wroteNothing, await db.count('index')]).toEqual([60, expected, expected ? 0 : 1])
  })

  it('a call sees what the calls for earlier keys have written', async () => {
    const db = await filled(3)
    await db.migrate('n/', migration('if k == "n/100" { delete "n/101"; put "n/102" 5; } put k v * 100;'))
    expect(await sumOf(db)).toBe(600)
  })

  it('batches shrink to fit large values', async () => {
    const db = await filled(12, 'x'.repeat(500_000))
    expect(await db.migrate('n/', migration('put k v + "y";'))).toMatchObject({ keys: 12 })
    expect(await db.get('n/111')).toHaveLength(500_001)
  })

  it('bad input and a verification write nothing, and a mistyped prefix can be corrected', async () => {
    const db = await filled(2)
    const shadowing = `${migration('entry(k); put k v;')} program entry(k: string) { delete k; }`
    await expect(db.migrate('n/', 'put "a" 1;')).rejects.toThrow('must begin with "module')
    await expect(db.migrate('n/', 'module m; export program f() {}')).rejects.toThrow('a key and its value')
    await expect(db.migrate('n/', shadowing)).rejects.toThrow('named entry')
    await expect(db.migrate('\0', TIMES_100)).rejects.toThrow('U+0000')
    await expect(db.migrate('n/', TIMES_100, { progressKey: 'n/100' })).rejects.toThrow('other data')
    expect(await db.migrate('n/', migration('if v != 1 { abort k; }'))).toMatchObject({ keys: 2 })
    expect([await sumOf(db), await db.count('')]).toEqual([2, 2])
    expect(await db.migrate('typo/', TIMES_100)).toMatchObject({ keys: 0 })
    expect(await db.migrate('n/', TIMES_100)).toMatchObject({ keys: 2 })
  })
})

it('an error in a module shows the chain of calls', async () => {
  await using db = await openLocal()
  const text =
    'module m;\nexport program f() { g(); }\nprogram g() { h(1);\nh(0); }\nprogram h(n: int) { return 1 / n; }'
  await expect(db.run(text)).rejects.toThrow(/^m\.f, in g \(called at line 2\), in h \(called at line 4\): .*line 5/)
})
