/**
 * Makes `instanceof type` also accept instances from other copies of the library. Frameworks load several copies into one
 * process, and applications pass objects between them. Subclasses keep the ordinary `instanceof`.
 *
 * `name` identifies the class in all releases, so it must never change. `type.name` would not survive minification.
 * Code that tests for a branded class cannot use the instance's `#private` members, which belong to one copy.
 */
export function brand(type: abstract new (...args: never) => object, name: string): void {
  const mark = Symbol.for(`decree.${name}`)
  Object.defineProperty(type.prototype, mark, { value: true })
  Object.defineProperty(type, Symbol.hasInstance, {
    value(this: unknown, value: unknown): boolean {
      if (this !== type) return Function.prototype[Symbol.hasInstance].call(this, value)
      return typeof value === 'object' && value !== null && value !== type.prototype && mark in value
    },
  })
}
