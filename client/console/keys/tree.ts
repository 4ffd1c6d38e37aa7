import { computed, type ReadonlySignal, signal } from '@preact/signals'
import { Problem } from '../api/ask.ts'
import { sendPaced } from '../api/pace.ts'
import type { KeyChange } from '../watch/batch.ts'
import {
  find,
  type Item,
  learnReadablePrefixes,
  type Search,
  type SearchCursor,
  type SearchResult,
  START,
} from './find.ts'

/** The maximum number of keys to read when searching a folder for subfolders. */
const FOLDER_READS_MAX = 50_000
/** How long a search runs before showing partial results, in ms. */
const PARTIAL_RESULTS_DELAY_MS = 300
const FOUND_MAX = 1_000

/**
 * One level of the tree: the direct children of a folder, or the results of a search. Levels are loaded a page at a
 * time, so `items` may be incomplete.
 */
interface Level {
  readonly items: Map<string, Item>
  /** The searches that must still run to finish loading this level. The first one is in progress. */
  searches: readonly Search[]
  place: SearchCursor
  /** The number of keys that were read. */
  reads: number
  isLoading: boolean
  problem: unknown
}

/** A displayed row of the tree. `parent` is the containing folder, and `depth` is 0 at the top level. */
export type Row = { readonly parent: string; readonly depth: number } & (
  | {
      readonly type: 'item'
      readonly item: Item
      readonly isOpen: boolean
      /** When the item last changed. This is 0 unless the change is recent enough to be highlighted. */
      readonly changedMs: number
    }
  /** A placeholder row for keys that are not loaded yet. */
  | { readonly type: 'more'; readonly reads: number; readonly problem: unknown }
)

/** How long a changed row is highlighted, in ms. Must match page.css. */
export const HIGHLIGHT_MS = 1_500
/**
 * After keys are deleted, we check whether their folders are empty. Each check costs a request, so we run at most this
 * many checks per update.
 */
const EMPTY_CHECKS_MAX = 5
/** How long to wait before checking the next group of folders, if no further changes arrive. */
const EMPTY_CHECKS_PAUSE_MS = 1_000

/** The name of the top level. It cannot collide with a folder name. */
const TOP = ''

/** A tree of all keys, or of the keys that match a search. Each folder is loaded on demand, a page at a time. */
export class Tree {
  readonly text: string
  readonly #separator: string
  /** The key prefixes that the access token may read. */
  readonly #roots: readonly string[]
  /** The loaded contents of each folder opened so far, by folder name. */
  readonly #levels = new Map<string, Level>()
  /** Incremented when a level changes, so that the rows are recomputed. */
  readonly #levelChanges = signal(0)
  readonly #open = signal<ReadonlySet<string>>(new Set())
  readonly #stop = new AbortController()
  /** The time of the last change to each key or folder, in ms. A folder changes when any key inside it does. */
  readonly #changed = new Map<string, number>()
  /** Folders that may have become empty. */
  readonly #emptied = new Set<string>()
  #emptyChecksTimer: ReturnType<typeof setTimeout> | undefined
  readonly rows: ReadonlySignal<readonly Row[]>

  /** If this tree replaces an earlier one, pass that tree as `last` to keep the same folders open. */
  constructor(text: string, separator: string, roots: readonly string[], last?: Tree) {
    this.text = text
    this.#roots = roots
    this.#separator = separator
    if (last !== undefined) this.#open.value = last.#open.peek()
    this.rows = computed(() => {
      this.#levelChanges.value
      return this.#rowsOf(TOP, 0)
    })
  }

  /**
   * Loads the next page of a folder, unless a load is in progress. A failed load is repeated only if `isRetry` is set.
   */
  async load(folder: string = TOP, isRetry = false): Promise<void> {
    const level = this.#levels.get(folder) ?? this.#createLevel(folder)
    if (level.isLoading || level.searches.length === 0 || (level.problem !== null && !isRetry)) return
    const readsBefore = level.reads
    const sizeBefore = level.items.size
    this.#change(level, { isLoading: true, problem: null })
    const startMs = performance.now()
    const isSearch = folder === TOP && this.text !== ''
    try {
      for (;;) {
        const [search, ...others] = level.searches
        if (search === undefined) break
        const request = () => find(search, level.place, this.#stop.signal)
        const found = await (level.place === START ? request() : sendPaced(request))
        this.#add(level, found)
        this.#change(level, found.next === null ? { searches: others, place: START } : { place: found.next })
        const added = level.items.size - sizeBefore
        if (performance.now() - startMs > PARTIAL_RESULTS_DELAY_MS || added >= (isSearch ? FOUND_MAX : 1)) break
      }
      this.#change(level, { isLoading: false })
      const [search] = level.searches
      if (readsBefore === 0 && search?.text === '') await this.#findFolders(level, search)
    } catch (problem) {
      // An "access denied" error may list the prefixes that the token can read. The console then rebuilds the tree from
      // those prefixes, so the user need not see the error.
      if (!this.#stop.signal.aborted && !learnReadablePrefixes(problem))
        this.#change(level, { isLoading: false, problem })
    }
  }

  /** Opens the folders that contain a key. */
  reveal(key: string): void {
    if (!key.startsWith(this.text)) return
    this.#open.value = new Set([...this.#open.peek(), ...Array.from(this.#pathTo(key), ({ folder }) => folder)])
  }

  toggle(folder: string): void {
    const open = new Set(this.#open.peek())
    if (!open.delete(folder)) open.add(folder)
    this.#open.value = open
  }

  /** Applies changes from the cluster to the tree. */
  async update(changes: readonly KeyChange[]): Promise<void> {
    const nowMs = performance.now()
    let hasChanged = false
    for (const { key, value } of changes) {
      for (const { folder, name, isKey } of this.#pathTo(key)) {
        this.#changed.set(folder, nowMs)
        const level = this.#levels.get(folder)
        if (level === undefined) break
        this.#changed.set(name, nowMs)
        const item: Item = { type: isKey ? 'key' : 'folder', name }
        const isShown = isKey && value === undefined ? level.items.delete(name) : put(level, item)
        hasChanged ||= isShown
        if (!isKey && value === undefined) this.#emptied.add(name)
      }
    }
    if (hasChanged) this.#levelChanges.value += 1
    for (const [name, ms] of this.#changed) if (ms < nowMs - HIGHLIGHT_MS) this.#changed.delete(name)
    const emptied = [...this.#emptied].slice(0, EMPTY_CHECKS_MAX)
    for (const name of emptied) this.#emptied.delete(name)
    clearTimeout(this.#emptyChecksTimer)
    if (this.#emptied.size > 0 && !this.#stop.signal.aborted) {
      this.#emptyChecksTimer = setTimeout(() => this.update([]), EMPTY_CHECKS_PAUSE_MS)
    }
    for (const name of emptied) await this.#dropIfEmpty(name)
  }

  /** Cancels pending loads. */
  stop(): void {
    this.#stop.abort()
  }

  /**
   * Finds subfolders in the part of a folder that is not loaded yet. The tree shows subfolders above keys, so the user
   * expects to see every subfolder on the first page.
   */
  async #findFolders(level: Level, search: Search): Promise<void> {
    let place: SearchCursor | null = level.place
    for (let reads = 0; place !== null && reads < FOLDER_READS_MAX; ) {
      const from: SearchCursor = place
      const found = await sendPaced(() => find({ ...search, foldersOnly: true }, from, this.#stop.signal))
      this.#add(level, found)
      reads += found.reads
      place = found.next
    }
  }

  /**
   * Finds the search text in `key`, and returns the offset at which the match ends. Returns null if there is no match.
   */
  #endOfText(key: string): number | null {
    if (key.startsWith(this.text)) return this.text.length
    const at = key.toLowerCase().indexOf(this.text.toLowerCase())
    return at < 0 ? null : at + this.text.length
  }

  async #dropIfEmpty(folder: string): Promise<void> {
    const search = { prefix: folder, text: '', separator: '' }
    const parents = [...this.#levels.values()].map(({ items }) => ({ items, before: items.get(folder) }))
    try {
      const { reads } = await find(search, START, this.#stop.signal)
      if (reads > 0) return
      // Remove the folder unless it was updated during the scan, in which case it may contain a new key.
      for (const { items, before } of parents) if (items.get(folder) === before) items.delete(folder)
      this.#levelChanges.value += 1
    } catch (error) {
      // Ignore a failed request. At worst, an empty folder stays visible until the tree is reloaded.
      if (!(error instanceof Problem) && !this.#stop.signal.aborted) throw error
    }
  }

  /** Creates the initial `Level` for a folder that is not loaded yet. */
  #createLevel(folder: string): Level {
    const roots = folder === TOP && this.#startsAtRoots ? this.#roots : []
    const items = new Map(roots.map((name): [string, Item] => [name, { type: 'folder', name }]))
    const searches = this.#searchesOf(folder)
    const level: Level = { items, searches, place: START, reads: 0, isLoading: false, problem: null }
    this.#levels.set(folder, level)
    this.#levelChanges.value += 1
    return level
  }

  /**
   * Whether to show the access token's readable prefixes as the top-level folders. A restricted token cannot scan the
   * whole store to discover folders.
   */
  get #startsAtRoots(): boolean {
    return this.text === '' && !this.#roots.includes('')
  }

  /**
   * Returns the scans needed to load a folder. A search first looks for keys that start with the search text, because a
   * prefix scan is fast even in a large store. Slower scans then look for keys that contain the text anywhere.
   */
  #searchesOf(folder: string): readonly Search[] {
    const { text } = this
    const separator = this.#separator
    if (folder !== TOP) return [{ prefix: folder, text: '', separator }]
    if (this.#startsAtRoots) return []
    const isReadable = this.#roots.some((root) => text.startsWith(root))
    const begun = isReadable ? [{ prefix: text, text: '', separator }] : []
    return text === '' ? begun : [...begun, ...this.#roots.map((prefix) => ({ prefix, text, separator }))]
  }

  #add(level: Level, { items, reads }: SearchResult): void {
    for (const item of items) level.items.set(item.name, item)
    this.#change(level, { reads: level.reads + reads })
  }

  #change(level: Level, changed: Partial<Level>): void {
    Object.assign(level, changed)
    this.#levelChanges.value += 1
  }

  /**
   * Walks the path from the top level down to a key. Each step yields a folder and the name of its child on that path,
   * which is either a subfolder or the key itself.
   */
  *#pathTo(key: string): Generator<{ readonly folder: string; readonly name: string; readonly isKey: boolean }> {
    let folder = this.#startsAtRoots ? (this.#roots.find((root) => key.startsWith(root)) ?? TOP) : TOP
    let at = folder === TOP ? this.#endOfText(key) : folder.length
    while (at !== null) {
      const end = this.#separator === '' ? -1 : key.indexOf(this.#separator, at)
      const name = end < 0 ? key : key.slice(0, end + this.#separator.length)
      yield { folder, name, isKey: end < 0 }
      folder = name
      at = end < 0 ? null : name.length
    }
  }

  #rowsOf(folder: string, depth: number): readonly Row[] {
    const level = this.#levels.get(folder)
    const rows: Row[] = []
    for (const item of this.#sorted(level?.items ?? new Map())) {
      const isOpen = item.type === 'folder' && this.#open.value.has(item.name)
      const changedMs = this.#changed.get(item.name) ?? 0
      rows.push({ type: 'item', item, isOpen, changedMs, parent: folder, depth })
      if (isOpen) for (const row of this.#rowsOf(item.name, depth + 1)) rows.push(row)
    }
    const { searches, reads = 0, problem = null } = level ?? {}
    if (searches?.length !== 0) rows.push({ type: 'more', reads, problem, parent: folder, depth })
    return rows
  }

  /**
   * Sorts items for display, with folders before keys. Within each group, names that contain the search text as a whole
   * path segment come first.
   */
  #sorted(items: ReadonlyMap<string, Item>): readonly Item[] {
    const end = this.#separator
    const part = `${end}${this.text}${end}`.toLowerCase()
    const orderOf = ({ type, name }: Item) => {
      const isWhole = this.text !== '' && `${end}${name}${end}`.toLowerCase().includes(part)
      return `${type === 'folder' ? 0 : 1}${isWhole ? 0 : 1}${name}`
    }
    const ordered = Array.from(items.values(), (item) => ({ item, order: orderOf(item) }))
    return ordered.sort((a, b) => (a.order < b.order ? -1 : 1)).map(({ item }) => item)
  }
}

/**
 * Adds or updates an item in a level. A new item is skipped if it sorts after the loaded range, because a later page
 * will include it. Returns false if the item was skipped.
 */
function put({ items, searches, place }: Level, item: Item): boolean {
  const isLoaded = searches.length === 0 || (place.after !== null && item.name <= place.after)
  if (!isLoaded && !items.has(item.name)) return false
  items.set(item.name, item)
  return true
}
