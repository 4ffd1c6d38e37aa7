/**
 * Thrown when the settings are invalid (exit status 2), and for `--help` and `--version` (exit status 0). `message` is
 * the complete text to print.
 */
export class UsageError extends Error {
  readonly status: 0 | 2

  constructor(message: string, status: 0 | 2 = 2) {
    super(message)
    this.status = status
  }
}

/** Creates the error for an invalid flag, environment variable or settings file. */
export function usage(message: string): UsageError {
  return new UsageError(`error: ${message}`)
}

/** Thrown when a required setting is missing. */
export class MissingSettingError extends UsageError {
  readonly setting: string

  constructor(setting: string, variable: string) {
    super(`error: --${setting} is missing; you can also set ${variable}, or "${setting}" in a --config file.`)
    this.setting = setting
  }
}
