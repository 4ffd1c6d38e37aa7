import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { key } from '../../client/index.ts'
import { openLocal } from '../../client/local.ts'
import { compileModule } from '../../lang/module/module.ts'
import { PATIENT } from '../support/patience.ts'
import { readPage, tableRows } from './blocks.ts'

const TICKETS = 4_000
const PEOPLE = 1_000

const update = (name: string) =>
  `for id in range(n) { t = get ${name}(id) ?? abort "missing"; t.status = "closed"; put ${name}(id) t; }`

/** The program for each row of the manual's table. It processes `n` records. */
const WORK = {
  'read by key': 'return [get plain(id) for id in range(n)];',
  'read as a page of an index': 'return page byStatus("open") limit n;',
  'read as such a page, each joined with another record':
    'found = page byStatus("open") limit n; return [merge(t, {name: get person(t.assignee)?.name}) for t in found.items];',
  updated: update('plain'),
  'updated, with three indexes of which one changes': update('indexed'),
  'updated, if that index also keeps a count': update('counted'),
}

const MODULE = `module budget;
  type Ticket = {
    id: int, project: int, status: string, title: string, summary: string, priority: int,
    assignee: int, reporter: int, comments: int, billable: bool, created: int, updated: int,
  };
  key person("person", id: int): {name: string, email: string};
  key plain("plain", id: int): Ticket;
  key indexed("indexed", id: int): Ticket;
  key counted("counted", id: int): Ticket;
  index byStatus of indexed(status, updated);
  index byAssignee of indexed(assignee);
  index byProject of indexed(project);
  index countedByStatus of counted(status, updated) count(status);
  index countedByAssignee of counted(assignee);
  index countedByProject of counted(project);
  ${Object.values(WORK)
    .map((body, row) => `export program row${row}(n: int) { ${body} }`)
    .join('\n')}`

function* records() {
  for (let id = 0; id < PEOPLE; id += 1) yield [key('person', id), { name: 'Ann Lee', email: 'a@example.org' }] as const
  for (let id = 0; id < TICKETS; id += 1) {
    const texts = { status: 'open', title: 't'.repeat(35), summary: 's'.repeat(90) }
    const numbers = { id, project: id % 10, priority: 3, assignee: id % PEOPLE, reporter: 1, comments: 5 }
    const ticket = { ...texts, ...numbers, billable: true, created: 1.7e12, updated: 1.7e12 + id }
    for (const name of ['plain', 'indexed', 'counted']) yield [key(name, id), ticket] as const
  }
}

function statedFor(work: string): number {
  const row = tableRows(readPage('docs/reference/language.md'), 'Cost').find(([what]) => what === work)
  return Number(row?.[1]?.replace(',', ''))
}

it('a transaction fits as many records as the manual states, and not a fifth more', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'decree-budget-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  await using db = await openLocal({ directory })
  await db.modules.deploy(MODULE)
  await db.load(records(), PATIENT)
  for (const [row, work] of Object.keys(WORK).entries()) {
    const stated = statedFor(work)
    const run = (n: number) => db.call(`budget.row${row}`, { n }, { ...PATIENT, dryRun: true })
    await expect(run(stated), work).resolves.toBeDefined()
    await expect(run(Math.round(1.2 * stated)), work).rejects.toMatchObject({ code: 'limit_exceeded' })
  }
})

it.each(Object.entries(WORK))(
  'check warns if too many records are %s, but not at half the stated number',
  (work, body) => {
    const warningsAt = (share: number) => {
      const limited = body
        .replace('id in range(n)', 'id in (page ids() limit n).items')
        .replace('limit n', `limit ${Math.round(share * statedFor(work))}`)
      return compileModule(`${MODULE} key ids("ids", n: int): int; export program p() { ${limited} }`).growthWarnings
    }
    expect(warningsAt(0.5)).toEqual([])
    expect(warningsAt(1.2)).toMatchObject([{ rule: 'large-limit' }])
  },
)
