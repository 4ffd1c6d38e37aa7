import type { ModuleFile } from '../../lang/module/files.ts'

const LEDGER = `module large;

type Posting = {account: string, cents: int, reason: string, at: int};

key balance("balance", account: string): int;
key posting("posting", account: string, id: string): Posting;

/// Moves money between two accounts, and records both sides.
program post(debit: string, credit: string, cents: int, reason: string) {
  if cents <= 0 {
    abort {code: "invalid_amount", cents};
  }
  put balance(debit) (get balance(debit) ?? 0) - cents;
  put balance(credit) (get balance(credit) ?? 0) + cents;
  put posting(debit, uuid()) {account: debit, cents: -cents, reason, at: now()};
  put posting(credit, uuid()) {account: credit, cents, reason, at: now()};
}
`

const model = (area: number) => `module large;

type Item${area} = {owner: string, state: "open" | "paid" | "void", cents: int, tags: [string], due: int};

key item${area}("item${area}", id: int): Item${area};
key note${area}("note${area}", id: int, at: int): {text: string};

index byOwner${area} of item${area}(owner, due) count(owner) sum(cents);
index byState${area} of item${area}(state, due);
index byTag${area} of item${area}(tags);

program load${area}(id: int, owner: string): Item${area} {
  return get item${area}(id) ?? {owner, state: "open", cents: 0, tags: [], due: now() + 30d};
}
`

const program = (area: number, n: number) => `
/// Charges an item to its owner, and returns the owner's total.
export program charge${area}_${n}(id: int, owner: string, cents: int, remark: string?): int {
  item = load${area}(id, owner);
  if item.owner != owner || item.state == "void" {
    abort {code: "not_available", id};
  }
  // The fee depends on the kind of charge.
  item.cents += cents + ${n};
  if remark != null {
    put note${area}(id, now()) {text: remark} ttl 90d;
  }
  if item.cents > 100000 {
    item.state = "paid";
  }
  put item${area}(id) item;
  post(owner, "revenue", cents, $"item {id}");
  return byOwner${area}(owner).sum;
}
`

/** An application with a shared ledger. Each area is a file of about 200 lines, with 10 exported programs and 3 indexes. */
export function largeModule(areas: number): readonly ModuleFile[] {
  const files = Array.from({ length: areas }, (_, area) => ({
    name: `area${area}.decree`,
    text: model(area) + Array.from({ length: 10 }, (_, n) => program(area, n)).join(''),
  }))
  return [...files, { name: 'ledger.decree', text: LEDGER }]
}
