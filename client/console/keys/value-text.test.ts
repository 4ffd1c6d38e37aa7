import { describe, expect, it } from 'vitest'
import {
  conversionsOf,
  convertValue,
  guessFormat,
  toEditorValue,
  toJson,
  validateValue,
  viewOf,
  viewsOf,
} from './value-text.ts'

describe('a value in the editor', () => {
  it.each(['"a\\nb"', '"a\\r\\nb"', '9007199254740993', '1.0', '{"a":[1,1.0],"b":{"$bytes":"AQI="}}'])(
    'round-trips as %s if it is not edited',
    (json) => {
      expect(toJson(toEditorValue(json)).replace(/\s/g, '')).toBe(json)
    },
  )

  it('is edited as JSON if it is a string that a browser input would alter', () => {
    expect(toEditorValue('"a\\r\\nb"')).toEqual({ format: 'json', text: '"a\\r\\nb"' })
  })

  it('can be viewed in every format that fits its type', () => {
    const string = toEditorValue('"12"')
    expect(viewsOf(string).map((view) => viewOf(string, view))).toEqual([
      '12',
      '"12"',
      expect.stringContaining('31 32'),
    ])
    expect(viewsOf(toEditorValue('12'))).toEqual(['json'])
  })

  it('converts between string and bytes only if nothing is lost', () => {
    const string = toEditorValue('"\\ufeffé"')
    const bytes = convertValue(string, 'bytes')
    expect(conversionsOf(bytes)).toContain('text')
    expect(convertValue(bytes, 'text')).toEqual(string)
    expect(convertValue(convertValue(bytes, 'json'), 'bytes')).toEqual(bytes)
    expect(conversionsOf(toEditorValue('{"$bytes":"/w=="}'))).not.toContain('text')
  })

  it('converts between string and JSON', () => {
    expect(convertValue({ format: 'text', text: '12' }, 'json')).toEqual({ format: 'json', text: '12' })
    expect(convertValue({ format: 'json', text: ' "a" ' }, 'text')).toEqual({ format: 'text', text: 'a' })
    const withReturn = { format: 'json', text: '"a\\rb"' } as const
    expect(convertValue(withReturn, 'text')).toEqual(withReturn)
  })

  it.each(['hello', '12', '"a', '{"a":1}'])('keeps %s verbatim when converted to text', (text) => {
    expect(convertValue({ format: 'json', text }, 'text')).toEqual({ format: 'text', text })
  })

  it.each([
    ['text', ['hello', 'hello world', '007', '2027-06-30', 'nullable', 'true or false']],
    ['json', ['12', '1.0', 'true', '{"a":', '[1, 2]', '"a', 'null', '', ' ']],
  ])('is detected as %s if the user has not chosen a format', (format, texts) => {
    for (const text of texts) expect(guessFormat(text)).toEqual({ format, text })
  })

  it('gets an error message if it is invalid', () => {
    expect(validateValue({ format: 'json', text: '{"a":}' })?.message).toMatch(/^This is not valid JSON: /)
    expect(validateValue({ format: 'json', text: ' null ' })?.message).toContain('Delete the key')
    expect(validateValue({ format: 'json', text: '' })?.message).toBe('Enter a value.')
    expect(validateValue({ format: 'text', text: '' })).toBeNull()
  })
})
