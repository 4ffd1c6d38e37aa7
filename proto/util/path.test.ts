import { expect, test } from 'vitest'
import { parsePath } from './path.ts'

test.each([
  '/srv/decree',
  './data/10.0.0.1-50051',
  'data',
  'C:\\Users\\Ann Lee\\decree',
  "/srv/ann's data/#1",
  '/srv/~old/100%',
  './~/data',
  '/srv/Zürich',
])('accepts the path %s unchanged', (path) => {
  expect(parsePath(path)).toBe(path)
})

test.each([
  ['"/srv/data"', 'has quotes that would become part of the name'],
  ["'/srv/data'", 'has quotes'],
  ['/srv/data"', 'has quotes'],
  ['“/srv/data”', 'has quotes'],
  ['/srv/data\r', 'ends with a carriage return'],
  ['/srv/\u0000data', 'contains a control character'],
  ['/srv/Z\ufffdrich', 'has characters that are not UTF-8'],
  [' /srv/data', 'begins or ends with a space'],
  ['/srv/data ', 'begins or ends with a space'],
  ['/srv/data # the big disk', 'is followed by a comment'],
  ['~/data', 'begins with ~'],
  ['~ann/data', 'begins with ~'],
  ['$HOME/data', 'contains an unexpanded variable'],
  [`\${HOME}/data`, 'contains an unexpanded variable'],
  ['/srv/$(POD_NAME)', 'contains an unexpanded variable'],
  ['%APPDATA%\\decree', 'contains an unexpanded variable'],
  ['file:///srv/data', 'is a URL'],
])('rejects %j because it %s', (path, what) => {
  expect(() => parsePath(path)).toThrow(`${JSON.stringify(path)} ${what}`)
})
