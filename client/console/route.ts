import { signal } from '@preact/signals'

/** The current route. `#/data/user/?key=user%2Fzed` consists of the page `data`, the path `user/`, and a query. */
export const route = signal(routeIn(location.hash))
/** The last visited URL of each page. */
const left = new Map([[route.value.page, location.hash]])

addEventListener('hashchange', () => arrive(location.hash))

function arrive(url: string): void {
  route.value = routeIn(url)
  left.set(route.value.page, url)
}

/** The URL of a page, for links. */
export function urlOf(page: string, path = '', query: Readonly<Record<string, string>> = {}): string {
  const search = new URLSearchParams(query).toString()
  const place = path.split('/').map(encodeURIComponent).join('/')
  return `#/${page}/${place}${search === '' ? '' : `?${search}`}`
}

/** Navigates to a URL. Adds a browser history entry if `isStep` is true, and otherwise replaces the current entry. */
export function go(url: string, isStep = true): void {
  if (isStep) location.hash = url
  else {
    history.replaceState(null, '', url)
    arrive(url)
  }
}

/** Returns the link target for a page: the URL that the user last visited there. */
export function returnTo(page: string): string {
  return left.get(page) ?? urlOf(page)
}

function routeIn(hash: string) {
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
