/** Converts a name to SQL's convention: `returnDate` becomes `return_date`, and `userID` becomes `user_id`. */
export function snakeCase(name: string): string {
  return name.replace(/(?<=[a-z\d])(?=[A-Z])|(?<=[A-Z])(?=[A-Z][a-z]{2})/g, '_').toLowerCase()
}

/** Whether two names differ at most in case and underscores. */
export function isSimilarName(a: string, b: string): boolean {
  return a.replaceAll('_', '').toLowerCase() === b.replaceAll('_', '').toLowerCase()
}
