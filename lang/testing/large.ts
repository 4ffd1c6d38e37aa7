/**
 * Generates a program with `count` statements (at most 100) that is deliberately slow to parse. Each statement has a
 * different structure, so the parser cannot reuse its earlier work.
 */
export function differentStatements(count: number): string {
  const signs = ['+', '-', '*', '/', '%']
  const sign = (number: number) => signs[number % signs.length]
  return Array.from({ length: count }, (_, number) => {
    const last = ['3', '-3', '(3)', 'x0'][Math.floor(number / signs.length ** 2)]
    return `x${number} = 1 ${sign(number)} 2 ${sign(Math.floor(number / signs.length))} ${last}; `
  }).join('')
}
