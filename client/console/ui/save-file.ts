/** Makes the browser download `content` as a file. */
export function saveFile(name: string, content: BlobPart, type: string): void {
  const url = URL.createObjectURL(new Blob([content], { type }))
  const link = document.createElement('a')
  link.href = url
  link.download = name
  link.click()
  // Delay revoking the URL, because the browser still needs it after `click` returns.
  setTimeout(() => URL.revokeObjectURL(url), 60_000)
}
