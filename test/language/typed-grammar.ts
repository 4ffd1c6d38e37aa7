import type { Random } from '../support/random.ts'

export const TYPES = `module m; type S = "a" | "b"; type R = {n: int, s: S, o: string?, l: [float]};
  type Y = {k: "x", n: int, d: int = 1}; type Z = Y | {k: "y" | "z", n: string, o: string?} | {k: "w" = "w", n: int, y: Y?};`
export const KEYS = 'key row("row", id: string): R; key tally("tally", id: string): int; key outcome("outcome"): Z;'
export const PARAMETERS =
  'e: S, n: int, o: int?, s: string, t: string?, c: bool, r: R, q: R?, l: [int], m: {[string]: int}, z: Z'
export const HELPERS =
  'program need(c: bool) { if !c { abort 0; } } program same(r: R): R { return r; } program drop() { delete scan row(); }'
/** Result types, each with the symbol that usually produces such a value. */
export const RESULTS = [
  ['float?', 'I'],
  ['S', 'T'],
  ['R', 'U'],
  ['[int]', 'L'],
  ['{[string]: int}', 'M'],
  ['Z', 'Z'],
] as const

/** A grammar of programs that are nearly right. `V` holds values of every type, and `X` is any expression. */
const GRAMMAR: Readonly<Record<string, readonly string[]>> = Object.fromEntries(
  Object.entries({
    V: '_a~_b',
    P: 'o~t~q~_a~_b~r.o~q?.o~m[s]~_a.n~_r.o',
    I: '1~2.5~n~o~V~r.n~q.n~q?.n~m[s]~m.a~V.n~V[0]~(I + I)~(I * I)~(-I)~(I ?? I)~len(L)~sum(L)~max(I, I)~round(I)~abs(I)~(I - I)~(I / 2)~(I % 2)~(C ? I : I)~(get tally(T))~(version row(T))~(expires row(T))~(revision row(T))~entry(row(T))?.value.n~z.n~z.d~_z.d~V.d~(z.k == G ? z.d : I)~z.y?.d',
    T: '"a"~"b"~s~t~V~r.s~r.o~q.o~_r.o~(T + T)~(T ?? T)~str(I)~upper(T)~$"{P}"~slice(T, I)~join(keys(M), T)~e~caller()~entry(row(T))?.owner~z.n~_z.n~z.o',
    L: 'l~V~_l~[]~r.l~[I, I]~(L + L)~append(L, I)~sort(L)~values(M)~remove(L, P)~[I for V in L if C]~sort([U, U], "n")~[x.n for _, x in scan row() after t]~values(U)~reverse(L)~unique(L)',
    M: 'm~V~{}~{n: I}~{(T): I}~set(M, T, I)~unset(M, T)~merge(M, M)',
    U: 'r~q~V~_r~same(U)~{n: I, s: T, l: L}~(U ?? U)~(get row(T))~(get row(s) ?? U)~merge(U, {n: I})~merge(U, {more: I})',
    G: '"x"~"y"~"w"~"z"~z.k~(C ? G : G)',
    Z: 'z~_z~V~{k: "x", n: I}~{k: G, n: T}~{k: G, n: I, d: I}~{n: I}~{n: I, y: Z}~(C ? Z : Z)~(get outcome() ?? Z)~merge(Z, {k: G})~merge(Z, {n: X})~merge(Z, Z)~unset(Z, "d")~set(Z, "n", X)~(first([Z, Z]) ?? Z)',
    C: 'c~V~P == null~P != null~z.k == G~z.k != G~_z.k == G~V.k == G~z.k in [G, G]~P != null~(C && C)~(C || C)~!(C)~I < I~(P ?? 0) > 0~(P ?? 1) <= 1~(V ?? false)~T == T~P == P~s in m~T in ["a", "b"]~type(V) == "int"~type(V) == "string"~exists row(T)~contains(L, I)',
    X: 'null~I~T~L~M~U~Z~(C)~(C ? X : X)',
    // `K` establishes a fact and relies on it, and `W` may invalidate the fact in between.
    K: 'for _k in keys(m) { put "k" m[_k] * 2; W W }~if m[s] != null { W W put "k" m[s] * 2; }~if r.o != null { W W put "k" len(r.o); }~_a = 1; for n in l { put "k" _a * 2; W W }~_b = _a != null; W if _b { put "k" _a; }~if exists row(s) { W W put "k" (get row(s)).n; }~if expires row(s) != null { W put "k" 2 * expires row(s); }~_a = get row(s); W if _a != null { put "k" 2 * version row(s); }~if exists row(s) { for n in l { put "k" (get row(s)).n; W } }~_q = get "none" ?? U; put "k" _q.n;~if r.o != null { for n in l { put "k" len(r.o); W } }~if z.k == "x" { W W put "k" z.d * z.n; }~if _z.k != "x" && _z.k != "w" { W put "k" upper(_z.n); }~_a = Z; W if _a.k == "x" { W put "k" _a.d * _a.n; }~_a = Z; for n in l { put outcome() _a; _a = Z; W }',
    W: '_a = P;~r.o = t;~s = "n";~m = {};~r = q ?? r;~m[T] = o;~_a = X;~delete row(T);~drop();~put row(T) U;~e = T;~m = unset(m, T);~z = Z;~_z = Z;~z.k = G;~_z.n = X;~z.n = X;~_a.k = G;',
    B: 'V = X;~V = X;~V = I;~V = T;~o = I;~t = T;~s = T;~V += X;~V.n = X;~V[T] += I;~m[T] = I;~m = M;~r.o = T;~_r.o = T;~_r.l += L;~_r = U;~_l = append(_l, I);~put "k" X;~if C { B B }~if C { B } else { B }~if P == null { P = X; }~for V in L { B if C { break; } B }~for s, V in M { B if C { continue; } B }~if c { need(C); B }~W~r = U;~l = L;~n -= I;~r.l = L;~_a = row(T); put _a X;~put tally(T) I;~put outcome() Z;~V = Z;~z.y = Z;~for _k, V in scan row() { B put _k V; }~if c && t == null { A }',
    A: 'abort T;~abort {code: T};~e = "other"; abort e;~for e in keys(m) { abort {code: e}; }~abort C ? e : "x";~abort X;',
  }).map(([symbol, forms]) => [symbol, forms.split('~')]),
)

export function expand(symbol: string, random: Random, depth = 3): string {
  const isMistake = 'ITLMUZ'.includes(symbol) && depth > 0 && random.chance(0.05)
  const forms = GRAMMAR[isMistake ? 'X' : symbol] ?? []
  const form = random.pick(depth > 0 ? forms : forms.slice(0, 4))
  return form.replace(/\b[A-Z]\b/g, (inner) => expand(inner, random, depth - 1)).replace('q?.o = ', 'q.o = ')
}
