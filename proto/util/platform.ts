/** Exits with status 2 on Windows, where a node can neither sync nor lock its data directory. */
export function exitOnWindows(): void {
  if (process.platform !== 'win32') return
  process.stderr.write('Decree servers need Linux, macOS or WSL.\n')
  process.exit(2)
}
