import { signal } from '@preact/signals'

/** The current route. `#/data/user/?key=user%2Fzed` consists of the page `data`, the path `user/`, and a query. */
export const route = signal(parseRoute(location.hash))
/** The last visited URL of each page. */
const lastUrls = new Map([[route.value.page, location.hash]])

addEventListener('hashchange', () => updateRoute(location.hash))

function updateRoute(url: string): void {
  route.value = parseRoute(url)
  lastUrls.set(route.value.page, url)
}

/** Builds the URL for a link to a page. */
export function urlOf(page: string, path = '', query: Readonly<Record<string, string>> = {}): string {
  const search = new URLSearchParams(query).toString()
  const place = path.split('/').map(encodeURIComponent).join('/')
  return `#/${page}/${place}${search === '' ? '' : `?${search}`}`
}

/** Navigates to a URL. Adds a browser history entry if `isStep` is true, and otherwise replaces the current entry. */
export function navigate(url: string, isStep = true): void {
  if (isStep) location.hash = url
  else {
    history.replaceState(null, '', url)
    updateRoute(url)
  }
}

/** Returns a page's most recent URL, so that a link to the page takes users back to where they left off. */
export function lastUrlOf(page: string): string {
  return lastUrls.get(page) ?? urlOf(page)
}

function parseRoute(hash: string) {
  const [place = '', search = ''] = hash.replace(/^#?\/?/, '').split(/\?(.*)/s)
  const [page = '', ...path] = place.split('/')
  return { page, path: path.map(decoded).join('/'), query: new URLSearchParams(search) }
}

/** Decodes a URL component. Text with malformed escapes is returned unchanged, because URLs may be typed by hand. */
function decoded(text: string): string {
  try {
    return decodeURIComponent(text)
  } catch (error) {
    if (error instanceof URIError) return text
    throw error
  }
}
