import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { LanguageError } from '../../lang/errors.ts'
import { compileModule } from '../../lang/module/module.ts'

const HOTEL = readFileSync(new URL('hotel.decree', import.meta.url), 'utf8')

/** These mistakes were chosen without reading the checker. Do not adapt them to it. */
const MISTAKES: Record<string, readonly [correct: string, wrong: string]> = {
  'a misspelled type': ['charges: [Charge]', 'charges: [Charges]'],
  'a missing null check before return': ['  if guest == null { abort {code: "no_such_guest"}; }\n', ''],
  'an inverted null check': ['if booking == null', 'if booking != null'],
  'a misspelled field in a comparison': ['booking.status != expected', 'booking.state != expected'],
  'a loop over a count': ['for n in range(nights)', 'for n in nights'],
  'an optional argument of a function': ['  if code == null { return 0; }\n', ''],
  '&& instead of ||': ['coupon == null || coupon', 'coupon == null && coupon'],
  'an optional field in a comparison': ['coupon.validUntil != null && ', ''],
  'a change that is not stored': ['  put key("coupon", upper(code)) coupon ttl keep;\n', ''],
  'a float as an int result': ['coupon.percent / 100', 'coupon.percent * 0.01'],
  'a missing field': ['points: 0, tags', 'tags'],
  'a misspelled optional field': ['address: address, points', 'adress: address, points'],
  'a record as part of a key': ['put key("guest", guest.id)', 'put key("guest", guest)'],
  '|| as a default': ['changes.name ?? guest.name', 'changes.name || guest.name'],
  'a misspelled field in an assignment': ['guest.address = changes', 'guest.adress = changes'],
  'an element added without brackets': ['+= [changes.tag]', '+= changes.tag'],
  '. instead of ?.': ['guest.address?.city', 'guest.address.city'],
  'a misspelled quoted field': ['address["postal-code"]', 'address["postal_code"]'],
  'a template without $': ['$"{guest.name}, ', '"{guest.name}, '],
  'a loop with an index': ['for room in rooms', 'for i, room in rooms'],
  'a forgotten return': ['  return added;\n', ''],
  'a pair instead of its value': ['for k, stored in scan', 'for stored in scan'],
  'the length as a field': ['len(taken) > 0', 'taken.length > 0'],
  'a result that should be optional': ['nights: int): Room? {', 'nights: int): Room {'],
  'a string as a condition': ['holder != null && holder', 'holder && holder'],
  'a missing default': ['(minutes ?? 15) * 1m', 'minutes * 1m'],
  'a date that is not parsed': ['arrival: time(day)', 'arrival: day'],
  'an int added to a string': ['"Room " + str(number)', '"Room " + number'],
  'a misspelled status in an assignment': ['status = "cancelled"', 'status = "canceled"'],
  'a misspelled variable': ['{ refund = "half"; }', '{ refnud = "half"; }'],
  'a misspelled status in merge': ['{status: "checked_in"}', '{status: "checkedin"}'],
  'a duration without a unit': ['ttl 90d', 'ttl 90'],
  'a sum of records': ['[charge.cents for charge in booking.charges]', 'booking.charges'],
  'sorting by a field that does not exist': ['charges, "at")', 'charges, "time")'],
  'swapped arguments': ['discount(booking.coupon, net)', 'discount(net, booking.coupon)'],
  'an amount that is not rounded': ['round(net * taxRate)', 'net * taxRate'],
  'a misspelled status in a comparison': ['status != "cancelled"', 'status != "canceled"'],
  'an average by int division': ['float(nights) / max', 'nights / max'],
  'a missing else': [' else { return "basic"; }', ''],
  'an optional bound of a deletion': ['before: string)', 'before: string?)'],
}

function problemsOf(text: string): readonly string[] {
  try {
    const { notes, findings } = compileModule(text)
    return [...notes, ...findings].map(({ message }) => message)
  } catch (error) {
    if (error instanceof LanguageError) return [error.message]
    throw error
  }
}

test('a correct module has no notes or findings', () => {
  expect(problemsOf(HOTEL)).toEqual([])
})

test('all type mistakes in a module are reported', async () => {
  const reports = Object.entries(MISTAKES).map(([name, [correct, wrong]]) => {
    expect(HOTEL.split(correct), name).toHaveLength(2)
    return [name, ...problemsOf(HOTEL.replace(correct, () => wrong))]
  })
  await expect(reports.map((lines) => `${lines.join('\n  ')}\n`).join('')).toMatchFileSnapshot('mistakes.txt')
  expect(reports.filter((lines) => lines.length === 1).flat()).toEqual(['a change that is not stored'])
}, 180_000)
