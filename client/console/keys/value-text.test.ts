import { describe, expect, it } from 'vitest'
import { conversionsOf, convertValue, faultIn, guessFormat, toEdit, toJson, viewOf, viewsOf } from './value-text.ts'

describe('the text of a value that is edited', () => {
  it.each(['"a\\nb"', '"a\\r\\nb"', '9007199254740993', '1.0', '{"a":[1,1.0],"b":{"$bytes":"AQI="}}'])(
    'is %s again if nothing is changed',
    (json) => {
      expect(toJson(toEdit(json)).replace(/\s/g, '')).toBe(json)
    },
  )

  it('is JSON for a string that an input of a browser would change', () => {
    expect(toEdit('"a\\r\\nb"')).toEqual({ format: 'json', text: '"a\\r\\nb"' })
  })

  it('can be viewed in every format that fits its type', () => {
    const string = toEdit('"12"')
    expect(viewsOf(string).map((view) => viewOf(string, view))).toEqual([
      '12',
      '"12"',
      expect.stringContaining('31 32'),
    ])
    expect(viewsOf(toEdit('12'))).toEqual(['json'])
  })

  it('is converted between strings and bytes only without loss', () => {
    const string = toEdit('"\\ufeffé"')
    const bytes = convertValue(string, 'bytes')
    expect(conversionsOf(bytes)).toContain('text')
    expect(convertValue(bytes, 'text')).toEqual(string)
    expect(convertValue(convertValue(bytes, 'json'), 'bytes')).toEqual(bytes)
    expect(conversionsOf(toEdit('{"$bytes":"/w=="}'))).not.toContain('text')
  })

  it('is converted between strings and JSON', () => {
    expect(convertValue({ format: 'text', text: '12' }, 'json')).toEqual({ format: 'json', text: '12' })
    expect(convertValue({ format: 'json', text: ' "a" ' }, 'text')).toEqual({ format: 'text', text: 'a' })
    const withReturn = { format: 'json', text: '"a\\rb"' } as const
    expect(convertValue(withReturn, 'text')).toEqual(withReturn)
  })

  it.each(['hello', '12', '"a', '{"a":1}'])('is a string as it stands if the user wants %s to be text', (text) => {
    expect(convertValue({ format: 'json', text }, 'text')).toEqual({ format: 'text', text })
  })

  it.each([
    ['text', ['hello', 'hello world', '007', '2027-06-30', 'nullable', 'true or false']],
    ['json', ['12', '1.0', 'true', '{"a":', '[1, 2]', '"a', 'null', '', ' ']],
  ])('is taken for %s if nobody has chosen', (format, texts) => {
    for (const text of texts) expect(guessFormat(text)).toEqual({ format, text })
  })

  it('says what is wrong', () => {
    expect(faultIn({ format: 'json', text: '{"a":}' })?.message).toMatch(/^This is not valid JSON: /)
    expect(faultIn({ format: 'json', text: ' null ' })?.message).toContain('Delete the key')
    expect(faultIn({ format: 'json', text: '' })?.message).toBe('Enter a value.')
    expect(faultIn({ format: 'text', text: '' })).toBeNull()
  })
})
