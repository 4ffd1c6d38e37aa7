import './ui/theme.css'
import './ui/base.css'
import './console.css'
import { render } from 'preact'
import { useEffect, useRef } from 'preact/hooks'
import { SecretDialog, TokenDialog } from './access/dialogs.tsx'
import { signOut, token } from './api/token.ts'
import { followCluster } from './cluster/feed.ts'
import { ClusterState, OutageMessage } from './cluster/state.tsx'
import { lastUrlOf, route, urlOf } from './route.ts'
import { Button } from './ui/button.tsx'
import { lazy } from './ui/late.tsx'

/** The console's pages. `name` identifies the page in URLs. */
const PAGES = [
  { name: 'cluster', title: 'Cluster', Page: lazy(async () => (await import('./cluster/page.tsx')).ClusterPage) },
  { name: 'data', title: 'Data', Page: lazy(async () => (await import('./keys/page.tsx')).DataPage) },
  { name: 'programs', title: 'Programs', Page: lazy(async () => (await import('./programs/workbench.tsx')).Workbench) },
  { name: 'watch', title: 'Watch', Page: lazy(async () => (await import('./watch/page.tsx')).WatchPage) },
  { name: 'admin', title: 'Admin', Page: lazy(async () => (await import('./admin/page.tsx')).AdminPage) },
] as const

/** The root component: the navigation bar and the current page. */
function Console() {
  const { name, title, Page } = PAGES.find((page) => page.name === route.value.page) ?? PAGES[0]
  const main = useRef<HTMLElement>(null)
  const shown = useRef<string>(name)
  useEffect(() => {
    document.title = `${title} – Decree`
    // Move focus to the start of the new page, for screen reader and keyboard users.
    if (shown.current !== name) main.current?.focus({ preventScroll: true })
    shown.current = name
  }, [name, title])
  return (
    <>
      <header class="bar">
        <span class="name">Decree</span>
        <nav aria-label="Pages">
          {PAGES.map((page) => (
            <a
              key={page.name}
              href={page.name === name ? urlOf(page.name) : lastUrlOf(page.name)}
              aria-current={page.name === name ? 'page' : undefined}
            >
              {page.title}
            </a>
          ))}
        </nav>
        <ClusterState />
        {token.value !== '' && (
          <Button kind="quiet" onClick={signOut}>
            Sign out
          </Button>
        )}
      </header>
      <main ref={main} tabIndex={-1} aria-label={title}>
        <OutageMessage />
        <Page />
      </main>
      <SecretDialog />
      <TokenDialog />
    </>
  )
}

followCluster()
const place = document.getElementById('console')
if (place !== null) render(<Console />, place)
