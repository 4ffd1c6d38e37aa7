import { describe, expect, test } from 'vitest'
import { compile, limits } from '../index.ts'
import { errorOf } from '../testing/errors.ts'
import { format } from './format.ts'

/** Joins and formats the lines, and checks that formatting the result again does not change it. */
function formatted(...lines: readonly string[]): string {
  const text = format(lines.join('\n'))
  expect(format(text)).toBe(text)
  return text
}

/** Formats an expression by wrapping it in an assignment, and returns only the expression. */
function expression(text: string): string {
  return formatted(`a=${text};`).slice('a = '.length, -2)
}

describe('format', () => {
  test('writes one statement per line, indented by two spaces per level', () => {
    const text = 'if a==1{put"k"2;delete k;}else if b{}else{for x,y in m{get(x);}}a=b=="";b=null;m={};k="k";'
    expect(formatted(text)).toBe(
      `if a == 1 {
  put "k" 2;
  delete k;
} else if b {} else {
  for x, y in m {
    get x;
  }
}
a = b == "";
b = null;
m = {};
k = "k";
`,
    )
  })

  test('writes ttl after the value, and parenthesizes the key of `expires` only if it is ambiguous', () => {
    expect(formatted('put"a"(1)ttl(60*1000);')).toBe('put "a" 1 ttl 60 * 1000;\n')
    expect(formatted('put k{a:1}ttl(null);')).toBe('put k {a: 1} ttl null;\n')
    expect(formatted('x=[expires(a),expires("a"),expires(ttl),(expires)];')).toBe(
      'x = [expires a, expires "a", expires (ttl), expires];\n',
    )
    const long = 'a'.repeat(60)
    const word = 'b'.repeat(60)
    expect(formatted(`put "${long}" ${word} ttl 5;`)).toBe(`put "${long}"\n  ${word} ttl 5;\n`)
  })

  test('ends each statement with a semicolon, whether it had one or not', () => {
    expect(formatted('for k in a{if b{break}x={y:1}// c\n}put "a" {z:[1]}')).toBe(
      'for k in a {\n  if b {\n    break;\n  }\n  x = {y: 1}; // c\n}\nput "a" {z: [1]};\n',
    )
  })

  test('keeps an if nested inside an else, and drops an empty else', () => {
    expect(formatted('if a {} else { if b {} }')).toBe('if a {} else {\n  if b {}\n}\n')
    expect(formatted('if a {} else {}')).toBe('if a {}\n')
  })

  test('aligns else if with its if at any depth', () => {
    expect(formatted('if a { if b { get c; } else if d { get e; } }')).toBe(
      'if a {\n  if b {\n    get c;\n  } else if d {\n    get e;\n  }\n}\n',
    )
  })

  test.each([
    ['((a))', 'a'],
    ['(a*b)+(c/d)', 'a * b + c / d'],
    ['a-(b+c)', 'a - (b + c)'],
    ['(a-b)+c', '(a - b) + c'],
    ['!(a==b)', '!(a == b)'],
    ['(!a)==b', '!a == b'],
    ['-(-1)', '--1'],
    ['- 9223372036854775808', '-9223372036854775808'],
    ['-(a+b)*c', '-(a + b) * c'],
    ['(a<b)==(c<d)', '(a < b) == (c < d)'],
    ['(a&&b)||c', 'a && b || c'],
    ['a&&(b||c)', 'a && (b || c)'],
    ['a??(b??c)', 'a ?? (b ?? c)'],
    ['(get a)[0].get', 'get a[0].get'],
    ['(a.b).c', '(a.b).c'],
    ['(a+b)[0]', '(a + b)[0]'],
    ['(-a)[0]', '(-a)[0]'],
    ['get(a.b)', 'get (a.b)'],
    ['exists("k")', 'exists "k"'],
    ['version(get(get $p))', 'version (get (get $p))'],
    ['(scan p)[0]', 'scan p[0]'],
    ['(scan p limit 1)[0]', '(scan p limit 1)[0]'],
    ['scan p after (scan q) limit 1', 'scan p after (scan q) limit 1'],
    ['scan p after (scan q limit 2) limit 1', 'scan p after scan q limit 2 limit 1'],
    ['scan p after (scan q limit (scan r)) limit 1', 'scan p after (scan q limit scan r) limit 1'],
    ['scan p from(a)to("b")after(c)reverse limit(1)', 'scan p from a to "b" after c reverse limit 1'],
    ['scan p from (expires) to (expires) limit (expires)', 'scan p from (expires) to expires limit expires'],
    ['scan p from (scan q) to x', 'scan p from (scan q) to x'],
    ['scan p after (a+b) limit(n)', 'scan p after (a + b) limit n'],
    ['[1,(2),]', '[1, 2]'],
    ['{a:1,"b c":2,("d"):3,(e+f):4,(true):5,true:6,}', '{a: 1, "b c": 2, "d": 3, (e + f): 4, (true): 5, true: 6}'],
    ['slice((s),-1)', 'slice(s, -1)'],
    ['"\\u0041\\n"', '"\\u0041\\n"'],
    ['(a??b)?(c):d?e:(f)', 'a ?? b ? c : d ? e : f'],
    ['(a?b:c)?(d?e:f):(g?h:i)', '(a ? b : c) ? (d ? e : f) : (g ? h : i)'],
    ['(a?b:c)??[(d?e:f)]', '(a ? b : c) ?? [d ? e : f]'],
    ['(a ?. b ?. [0]).c', '(a?.b?.[0]).c'],
    ['!((a+1)in(b))', '!(a + 1 in b)'],
    ['[(v)for k,v in(m)if(k in b)]', '[v for k, v in m if k in b]'],
    [`get($'{{{ (a+1) }}}/{$"{ b }"}')`, `get $'{{{a + 1}}}/{$"{b}"}'`],
    ['$"{({a:1}).a}"', '$"{ {a: 1}.a }"'],
    ['{($"{a}"):1}', '{($"{a}"): 1}'],
    ['1.50e+3', '1.50e+3'],
  ])('keeps only the necessary parentheses in %s', (text, expected) => {
    expect(expression(text)).toBe(expected)
  })

  test('keeps the parentheses around a key if removing them would change the parse', () => {
    expect(formatted('put(x)(y)+1;put("k")[1];put(get k)$v;delete(1);')).toBe(
      'put x y + 1;\nput "k" [1];\nput (get k) $v;\ndelete (1);\n',
    )
  })

  test('neither adds nor removes parentheses around a call used as a key (older servers need them)', () => {
    const text = 'put (str(a)) get (str(b));\ndelete scan (str(c));\nput key(a) get key(b);\n'
    expect(formatted(text)).toBe(text)
  })

  test.each(['-1', '[1]', 'ttl - 1'])('keeps the key call of a put unambiguous before the value %s', (value) => {
    expect(formatted(`put key(a) (${value});`)).toBe(`put (key(a)) ${value};\n`)
    expect(formatted(`put key(a, b) (${value});`)).toBe(`put key(a, b) ${value};\n`)
  })

  test('wraps comprehensions and conditionals, but not templates', () => {
    const n = 'n'.repeat(40)
    for (const text of [
      `[\n  ${n}\n  for x in ${n}\n  if ${n}\n]`,
      `${n}\n  ? ${n}\n  : ${n}`,
      `a ? ${n}\n  : b ? ${n}\n  : ${n}`,
    ]) {
      expect(expression(text.replace(/\s+/g, ' '))).toBe(text)
    }
    expect(expression(`$"{${n}+${n}+${n}}"`).trim()).toBe(`$"{${n} + ${n} + ${n}}"`)
  })

  test('formats a module, with an empty line before each program', () => {
    const lines = [
      '// first',
      'module  m ;',
      '/// Documentation.',
      'export program a(x:[int?], // of x',
      'y:{[string]:any},):{n:int}?{b();return}export program b(){for x in[]{continue}}program c(){} // last',
    ]
    expect(formatted(...lines)).toBe(`// first
module m;

/// Documentation.
export program a(x: [int?], y: {[string]: any}): {n: int}? {
  // of x
  b();
  return;
}

export program b() {
  for x in [] {
    continue;
  }
}

program c() {} // last
`)
  })

  test('breaks a long signature into one parameter per line', () => {
    const n = 'n'.repeat(40)
    expect(formatted(`module m; program p(a${n}: int, b${n}: {c: int}): int {}`)).toBe(
      `module m;\n\nprogram p(\n  a${n}: int,\n  b${n}: {c: int},\n): int {}\n`,
    )
  })

  test('applies the module size limit to a module, not the program size limit', () => {
    const module = (bytes: number) => `module m;program p(){}//`.padEnd(bytes, 'x')
    expect(formatted(module(2 * limits.programBytesMax))).toContain('program p() {} //x')
    expect(errorOf(() => format(module(limits.moduleBytesMax))).limit?.name).toBe('moduleBytesMax')
  })

  test('formats a call of a stored program', () => {
    expect(formatted(' call  bank.transfer // why')).toBe('call bank.transfer; // why\n')
  })

  test('keeps comments on their lines', () => {
    const text = `// first

/* two
   lines */
get "a"; // why

// before the if
if a { // opens
  // inside
  b = 1; /* one */ // two

  // last
} // closed
// end
`
    expect(formatted(text)).toBe(text)
  })

  test.each(['\r', '\r\n'])('accepts %j as a line ending', (end) => {
    const lines = ['// one', 'get "a"; // two', '', '// three', 'get "b";', '']
    expect(format(lines.join(end))).toBe(lines.join('\n'))
  })

  test('moves comments inside a statement above it, and comments inside an else if into its block', () => {
    expect(formatted('a = [1, // one', '2 /* two */];')).toBe('// one\n/* two */\na = [1, 2];\n')
    expect(formatted('if /* c */ a {} // d', 'else /* e */ if b /* f */ {}', 'else { /* g */ }')).toBe(
      '/* c */\nif a {} else if b {\n  // d\n  /* e */\n  /* f */\n} else {\n  /* g */\n}\n',
    )
  })

  test('keeps doc comments before their parameters and result fields', () => {
    for (const signature of [
      'f(\n  /// The id.\n  id: string,\n)',
      'f(id: string): {\n  /// The id.\n  id: string,\n}',
    ]) {
      const start = `module m;\n\nexport program ${signature} {`
      expect(format(`${start} return {id}; }`)).toBe(`${start}\n  return {id};\n}\n`)
    }
  })

  test('attaches a comment to the statement that follows it on the same line', () => {
    expect(formatted('a = 1; /* of b */ b = 2;')).toBe('a = 1;\n/* of b */\nb = 2;\n')
  })

  test('collapses consecutive blank lines, and removes those at the start and end of a block', () => {
    expect(formatted('', '', 'a=1;', '', ' ', '', 'if a {', '', 'b=2;', '', '}')).toBe(
      'a = 1;\n\nif a {\n  b = 2;\n}\n',
    )
  })

  test('wraps lines longer than 100 columns at the outermost level first', () => {
    const name = 'n'.repeat(30)
    expect(formatted(`put "k" ${name} + ${name} * 2 - ${name} + ${name};`)).toBe(
      `put "k" ${name}\n  + ${name} * 2\n  - ${name}\n  + ${name};\n`,
    )
    expect(formatted(`m = {a: [${name}], b: f(${name}, ${name}, ${name}, ${name}), c: 1};`)).toBe(
      `m = {
  a: [${name}],
  b: f(
    ${name},
    ${name},
    ${name},
    ${name}
  ),
  c: 1,
};
`,
    )
    expect(formatted(`if ${name} == 1 && ${name} == 2 && ${name} == 3 { get "k"; }`)).toBe(
      `if ${name} == 1\n    && ${name} == 2\n    && ${name} == 3 {\n  get "k";\n}\n`,
    )
    expect(formatted(`put "${'k'.repeat(60)}" "${'v'.repeat(60)}";`)).toBe(
      `put "${'k'.repeat(60)}"\n  "${'v'.repeat(60)}";\n`,
    )
  })

  test('fills lines with the elements of long lists', () => {
    const text = formatted(`put "k" [${Array.from({ length: 60 }, (_, index) => index * 1_000).join(',')}];`)
    const lines = text.trimEnd().split('\n')
    expect(lines.length).toBeLessThan(8)
    for (const line of lines) expect(line.length).toBeLessThanOrEqual(100)
    expect(lines.slice(1, 3).every((line) => line.length > 90)).toBe(true)
  })

  test('wraps at 101 code points, but not at 100', () => {
    const of = (count: number) => formatted(`a = ["${'😀'.repeat(count)}", 1];`)
    expect(of(100 - 'a = ["", 1];'.length)).not.toContain('[\n')
    expect(of(101 - 'a = ["", 1];'.length)).toContain('[\n')
  })

  test('handles empty input and input that contains only comments', () => {
    expect(formatted(' \n')).toBe('')
    expect(formatted(' // c')).toBe('// c\n')
  })

  test('reports a syntax error with its position', () => {
    const error = errorOf(() => format('get ;'))
    expect(error).toMatchObject({ code: 'syntax_error', position: { line: 1, column: 5 } })
    expect(error.message).toContain('\n    ^')
  })

  test('fails if formatting would make a program too large to run', () => {
    // The source is exactly at the size limit, so the whitespace that the formatter adds pushes it over.
    const dense = `a="${'x'.repeat(limits.programBytesMax - 5)}";`
    expect(compile(dense).canWrite).toBe(false)
    expect(errorOf(() => format(dense))).toMatchObject({ code: 'limit_exceeded', limit: { name: 'programBytesMax' } })
  })
})

test('formats indexes and pages', () => {
  const text =
    'module m;key k("k",a:int):R;unique index u of k("x-y",);index i of k(a,b);program p(){x=(page i(1)after c limit 5).items}'
  expect(format(text)).toBe(`module m;

key k("k", a: int): R;

unique index u of k("x-y");
index i of k(a, b);

program p() {
  x = (page i(1) after c limit 5).items;
}
`)
})
