/** A conformance test that can be run from any test runner. */
export interface NamedTest {
  /** Describes the property that the test checks. */
  readonly name: string
  /** Rejects if the test fails. */
  run(): Promise<void>
}

/** The implementation under test. Each test gets a new instance. */
export interface Subject {
  /** Cleans up after the test, for example by deleting files. */
  readonly remove?: () => void | Promise<void>
}

/** Builds a test that creates the implementation under test, passes it to `run`, and then cleans it up. */
export function testOf<S extends Subject>(
  create: () => S | Promise<S>,
  name: string,
  run: (subject: S) => Promise<void>,
): NamedTest {
  return {
    name,
    run: async () => {
      const subject = await create()
      try {
        await run(subject)
      } finally {
        await subject.remove?.()
      }
    },
  }
}
