import { expect } from 'vitest'
import { Encoded } from '../../lang/value.ts'

// Nodes keep lists and maps in encoded form. Make assertions treat an encoded value as equal to its decoded form.
expect.addEqualityTesters([
  function (a: unknown, b: unknown, testers) {
    if (!(a instanceof Encoded || b instanceof Encoded)) return undefined
    const open = (value: unknown): unknown => (value instanceof Encoded ? value.open() : value)
    return this.equals(open(a), open(b), testers)
  },
])
