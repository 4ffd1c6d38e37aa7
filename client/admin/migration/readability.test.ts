import { expect, test, vi } from 'vitest'
import { openLocal } from '../../local.ts'

const BLOG = `module blog;
type Text = string;
type Post = {id: string, body: Text};
key post("post", id: string): Post;
export program read(id: string): Post? { return get post(id); }`
const migration = (body: string) => `module m;\nexport program up(k: string, p: any) {\n${body}\n}`

async function openBlog() {
  const db = await openLocal()
  await db.modules.deploy(BLOG)
  await db.run('for n in range(200) { id = str(100 + n); put key("post", id) {id: id, body: "b"}; }')
  return db
}

test('a migration warns before its first write, even if only a late record becomes unreadable', async () => {
  await using db = await openBlog()
  await db.put('post/0', { id: 0 })
  const source = migration('log(k); put k (k == "post/299" ? unset(p, "body") : set(p, "seen", true));')
  const unreadable = [{ module: 'blog', key: 'post/299', problem: expect.stringContaining('body') }]
  const onUnreadable = vi.fn()
  const tried = await db.migrate('post/', source, { dryRun: true, onUnreadable })
  expect([tried.unreadable, tried.logs?.[0], tried.logs?.length]).toEqual([
    unreadable,
    { line: 3, text: 'post/0' },
    100,
  ])
  onUnreadable.mockRejectedValueOnce(new Error('declined'))
  await expect(db.migrate('post/', source, { onUnreadable })).rejects.toThrow('declined')
  expect([await db.get('post/0'), await db.get('migration/m')]).toEqual([{ id: 0 }, null])
  expect(await db.migrate('post/', source, { onUnreadable })).toMatchObject({ keys: 201, unreadable })
})

test("a migration uses a module's keys and types, and keeps its own lines", async () => {
  await using db = await openBlog()
  const migrate = (body: string, module = BLOG) => db.migrate('post/', migration(body), { module })
  await expect(migrate('put post(p.id) {id: "a"};')).rejects.toMatchObject({ notes: [{ position: { line: 3 } }] })
  await expect(migrate('', 'module broken; type')).rejects.toThrow('keys and types does not compile')
  expect(await migrate('put post(p.id) {id: p.id, body: "new"};')).not.toHaveProperty('unreadable')
  expect(await db.get('post/299')).toEqual({ id: '299', body: 'new' })
})
