import { expect, test } from 'vitest'
import { compileModule } from '../index.ts'

/** Returns the rules that report `body`, all of which must be warnings. */
function rulesFor(body: string): string {
  const { findings, errors, notes } = compileModule(`module m;
    const SCALE = 10_000;
    type Wallet = {used: int, level: int, expiresAt: int, feeRate: int, ownedAt: string};
    key wallet("wallet", id: string): Wallet;
    program levelOf(w: Wallet): int { return w.used / 10; }
    program checkedLevel(w: Wallet): int { if w.used > 9 { abort "over"; } return w.used; }
    program debit(w: Wallet, n: int): Wallet { if n > 9 { abort "over"; } w.used += n; return w; }
    program checked(w: Wallet): Wallet { if w.used > 9 { abort "over"; } return w; }
    program save(w: Wallet): Wallet { put wallet("a") w; return w; }
    program time(n: int): int { return n; }
    program f(w: Wallet, n: int, percent: int, endsAt: int, taxRate: float) { ${body} }`)
  expect([...errors, ...notes]).toEqual([])
  return findings.map(({ rule }) => rule).join()
}

test.each([
  'w.used += n; w.level = levelOf(w);',
  'put wallet("a") w; w.level = checkedLevel(w); return n;',
  'w = debit(w, n);',
  'for _ in range(n) { w.used += levelOf(w); }',
])('unused-change reports %s', (body) => expect(rulesFor(body)).toBe('unused-change'))

test.each([
  'put wallet("a") w ttl now() + 30d;',
  'put wallet("a") w ttl addMonths(now(), 1) - 1s;',
  'put wallet("a") w ttl w.expiresAt;',
  'put wallet("a") w ttl n > 0 ? 1h + endsAt : null;',
  'put wallet("a") w ttl expires wallet("b") ?? 1d;',
  'end = now(); end += n; put wallet("a") w ttl end;',
])('time-as-ttl reports %s', (body) => expect(rulesFor(body)).toBe('time-as-ttl'))

test.each([
  'return n * (percent / 100);',
  'return percent / 100 * n;',
  'return n * ((100 - percent) / 100);',
  'return n * (1 + w.feeRate / SCALE);',
  'share = percent / 100; return share * n;',
])('early-division reports %s', (body) => expect(rulesFor(body)).toBe('early-division'))

test.each([
  'w.used += n; w.level = levelOf(w); put wallet("a") w;',
  'w.level = levelOf(w); return w;',
  'w.used += n; return levelOf(w);',
  'w.used += n; w = save(w);',
  'w = checked(w);',
  'if n > 0 { w = debit(w, n); } put wallet("a") w;',
  'w = debit(w, n); w = debit(w, n); return w;',
  'for _ in range(n) { w.used += checkedLevel(w); }',
  'for _ in range(n) { put wallet("a") w; w.level = levelOf(w); }',
  'w.level = levelOf(w); // decree-ignore(unused-change)\n',
  'put wallet("a") w ttl w.expiresAt - now() + 1d;',
  'put wallet("a") w ttl -now() + endsAt;',
  'put wallet("a") w ttl 1d - now() % 1d;',
  'put wallet("a") w ttl max(1, endsAt - now());',
  'put wallet("a") w ttl w.ownedAt;',
  'put wallet("a") w ttl time(n);',
  'endsAt -= now(); put wallet("a") w ttl endsAt;',
  'left = now() + 1d; left = left - now(); put wallet("a") w ttl left;',
  'return n * percent / 100;',
  'return n * (w.used / 100);',
  'return n * ((w.used + 99) / 100);',
  'return percent / 100 * 100;',
  'whole = w.feeRate / 100; return [whole, w.feeRate - whole * 100];',
  'return n * (taxRate / 100);',
  'return n * (percent / 100.0);',
  'return n * int(percent / 100);',
])('no rule reports %s', (body) => expect(rulesFor(body)).toBe(''))
