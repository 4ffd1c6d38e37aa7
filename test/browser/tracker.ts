import { type Database, key } from '../../client/index.ts'

/** An issue tracker with declared keys, for tests and screenshots of the web console. */

export const ACME = '3f2a9c1e-7b4d-4e8a-9c55-0d1f6b2e8a47'
export const GLOBEX = 'b81c04d7-52e9-4f30-a6d1-9e7c3a5f1b02'
/** 2026-03-02 09:00:00 UTC. */
export const START_MS = 1_772_442_000_000

export const TRACKER = `module tracker;

type Issue = {
  title: string,
  status: "open" | "started" | "closed",
  assignee: string?,
  createdAt: int,
  labels: [string],
  attachmentBytes: int,
  body: string,
};

key issue("issue", org: string, number: int): Issue;
key comment("issue", org: string, number: int, "comment", id: int): {text: string, author: string, at: int};
key reminder("reminder", dueMs: int, user: string): {text: string};

export program title(org: string, number: int): string? {
  found = get issue(org, number);
  if found == null { return null; }
  return found.title;
}
`

const TITLES = [
  'Login fails after a password reset',
  'The export to CSV drops every row that contains a line break in a quoted field, but reports success',
  'Add a dark theme',
  'Search ignores accents',
  'Invoices are sent twice when the payment provider retries its webhook',
]
const PEOPLE = ['ada', 'grace', 'leslie']

export function sampleIssue(number: number) {
  return {
    title: TITLES[number % TITLES.length] ?? '',
    status: ['open', 'closed', 'started', 'open'][number % 4] ?? '',
    ...(number % 4 > 0 && { assignee: PEOPLE[number % 3] ?? '' }),
    createdAt: START_MS + number * 47_111_000,
    labels: ['bug', 'billing', 'ui'].slice(number % 3, 1 + (number % 4)),
    attachmentBytes: number % 6 === 1 ? 1_772_442_000 : number * 1_024,
    body: 'To reproduce this, sign in as a new user, open the settings and follow the link in the confirmation email.',
  }
}

/** Writes 8 issues of `ACME` and 70 of `GLOBEX`. */
export async function loadIssues(db: Database): Promise<void> {
  for (const [org, count] of [
    [ACME, 8],
    [GLOBEX, 70],
  ] as const) {
    await Promise.all(Array.from({ length: count }, (_, at) => db.put(key('issue', org, at + 1), sampleIssue(at + 1))))
  }
}
