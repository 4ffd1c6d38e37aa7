/**
 * Generates `count` statements, up to 100. Each has a different structure, because statements with the same structure
 * would be parsed only once.
 */
export function differentStatements(count: number): string {
  const signs = ['+', '-', '*', '/', '%']
  const sign = (number: number) => signs[number % signs.length]
  return Array.from({ length: count }, (_, number) => {
    const last = ['3', '-3', '(3)', 'x0'][Math.floor(number / signs.length ** 2)]
    return `x${number} = 1 ${sign(number)} 2 ${sign(Math.floor(number / signs.length))} ${last}; `
  }).join('')
}
