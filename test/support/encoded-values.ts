import { expect } from 'vitest'
import { Encoded } from '../../lang/value.ts'

// Nodes keep lists and maps encoded. In tests, such a value equals the list or map that it encodes.
expect.addEqualityTesters([
  function (a: unknown, b: unknown, testers) {
    if (!(a instanceof Encoded || b instanceof Encoded)) return undefined
    const open = (value: unknown): unknown => (value instanceof Encoded ? value.open() : value)
    return this.equals(open(a), open(b), testers)
  },
])
