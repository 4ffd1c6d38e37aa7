import { expect } from 'vitest'
import { Lazy } from '../../lang/value.ts'

// Nodes keep lists and maps in encoded form. Make assertions treat an encoded value as equal to its decoded form.
expect.addEqualityTesters([
  function (a: unknown, b: unknown, testers) {
    if (!(a instanceof Lazy || b instanceof Lazy)) return undefined
    const open = (value: unknown): unknown => (value instanceof Lazy ? value.open() : value)
    return this.equals(open(a), open(b), testers)
  },
])
