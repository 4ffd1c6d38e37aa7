import { computed, type ReadonlySignal, signal } from '@preact/signals'
import { Problem } from '../api/ask.ts'
import { paced } from '../api/pace.ts'
import type { KeyChange } from '../watch/batch.ts'
import { type Found, find, type Item, learnFrom, type Place, type Search, START } from './find.ts'

/** The first look at a large folder finds its subfolders among this number of keys. */
const FOLDER_READS_MAX = 50_000
/** How long a search goes on before it shows what it has found so far, in ms. */
const QUIET_MS = 300
const FOUND_MAX = 1_000

/** The keys and folders directly below a folder, or what a search has found, as far as they are loaded. */
interface Level {
  readonly items: Map<string, Item>
  /** What is still to be searched, the present one first. */
  searches: readonly Search[]
  place: Place
  /** The number of keys that were read. */
  reads: number
  isLoading: boolean
  problem: unknown
}

/** A row of the tree as it is shown. `parent` is the folder that the row lies in, and `depth` is 0 at the top. */
export type Row = { readonly parent: string; readonly depth: number } & (
  | {
      readonly type: 'item'
      readonly item: Item
      readonly isOpen: boolean
      /** When somebody has changed it, if it is still to be marked; otherwise 0. */
      readonly changedMs: number
    }
  /** Keys that are not loaded yet. */
  | { readonly type: 'more'; readonly reads: number; readonly problem: unknown }
)

/** How long a changed row is marked, in ms, as in page.css. */
export const MARKED_MS = 1_500
/** The number of folders that are looked at together, because they may have become empty. The others follow. */
const EMPTIED_MAX = 5

/** The name of the level at the top, which no folder has. */
const TOP = ''

/** All keys, or those that contain a text. Each folder is loaded when it is opened, a page at a time. */
export class Tree {
  readonly text: string
  readonly #separator: string
  /** The prefixes that may be read. */
  readonly #roots: readonly string[]
  /** By folder, as far as they were opened. */
  readonly #levels = new Map<string, Level>()
  /** Counts the changes of the levels, after which there are other rows. */
  readonly #levelChanges = signal(0)
  readonly #open = signal<ReadonlySet<string>>(new Set())
  readonly #stop = new AbortController()
  /** When a key, or a key in a folder, was last changed by anybody, in ms. */
  readonly #changed = new Map<string, number>()
  /** Folders that may have become empty. */
  readonly #emptied = new Set<string>()
  readonly rows: ReadonlySignal<readonly Row[]>

  /** Folders that were open in the last tree are open. */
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

  /** Loads the next page of a folder, unless it is on its way, or has failed and this is not another attempt. */
  async load(folder: string = TOP, isRetry = false): Promise<void> {
    const level = this.#levels.get(folder) ?? this.#begin(folder)
    if (level.isLoading || level.searches.length === 0 || (level.problem !== null && !isRetry)) return
    const [readsBefore, sizeBefore] = [level.reads, level.items.size]
    this.#change(level, { isLoading: true, problem: null })
    const startMs = performance.now()
    const isSearch = folder === TOP && this.text !== ''
    try {
      for (;;) {
        const [search, ...others] = level.searches
        if (search === undefined) break
        const request = () => find(search, level.place, this.#stop.signal)
        const found = await (level.place === START ? request() : paced(request))
        this.#add(level, found)
        this.#change(level, found.next === null ? { searches: others, place: START } : { place: found.next })
        const news = level.items.size - sizeBefore
        if (performance.now() - startMs > QUIET_MS || news >= (isSearch ? FOUND_MAX : 1)) break
      }
      this.#change(level, { isLoading: false })
      const [search] = level.searches
      if (readsBefore === 0 && search?.text === '') await this.#findFolders(level, search)
    } catch (problem) {
      // Then the page makes another tree.
      if (!this.#stop.signal.aborted && !learnFrom(problem)) this.#change(level, { isLoading: false, problem })
    }
  }

  /** Opens the folders that a key lies in. */
  reveal(key: string): void {
    if (!key.startsWith(this.text)) return
    this.#open.value = new Set([...this.#open.peek(), ...Array.from(this.#placesOf(key), ({ folder }) => folder)])
  }

  toggle(folder: string): void {
    const open = new Set(this.#open.peek())
    if (!open.delete(folder)) open.add(folder)
    this.#open.value = open
  }

  /** Shows what has changed in the cluster. */
  async update(changes: readonly KeyChange[]): Promise<void> {
    const nowMs = performance.now()
    let isOther = false
    for (const { key, value } of changes) {
      for (const { folder, name, isKey } of this.#placesOf(key)) {
        this.#changed.set(folder, nowMs)
        const level = this.#levels.get(folder)
        if (level === undefined) break
        this.#changed.set(name, nowMs)
        const item: Item = { type: isKey ? 'key' : 'folder', name }
        const isShown = isKey && value === undefined ? level.items.delete(name) : put(level, item)
        isOther ||= isShown
        if (!isKey && value === undefined) this.#emptied.add(name)
      }
    }
    if (isOther) this.#levelChanges.value += 1
    for (const [name, ms] of this.#changed) if (ms < nowMs - MARKED_MS) this.#changed.delete(name)
    const emptied = [...this.#emptied].slice(0, EMPTIED_MAX)
    for (const name of emptied) this.#emptied.delete(name)
    for (const name of emptied) await this.#dropIfEmpty(name)
  }

  /** Ends what is still being loaded. */
  stop(): void {
    this.#stop.abort()
  }

  /** Folders come first, so they are looked for in what is not loaded yet. */
  async #findFolders(level: Level, search: Search): Promise<void> {
    let place: Place | null = level.place
    for (let reads = 0; place !== null && reads < FOLDER_READS_MAX; ) {
      const from: Place = place
      const found = await paced(() => find({ ...search, foldersOnly: true }, from, this.#stop.signal))
      this.#add(level, found)
      reads += found.reads
      place = found.next
    }
  }

  /** Behind the text that was searched for; null: the key does not have it. */
  #endOfText(key: string): number | null {
    if (key.startsWith(this.text)) return this.text.length
    const at = key.toLowerCase().indexOf(this.text.toLowerCase())
    return at < 0 ? null : at + this.text.length
  }

  async #dropIfEmpty(folder: string): Promise<void> {
    const search = { prefix: folder, text: '', separator: '' }
    try {
      const { reads } = await find(search, START, this.#stop.signal)
      if (reads > 0) return
      for (const { items } of this.#levels.values()) items.delete(folder)
      this.#levelChanges.value += 1
    } catch (error) {
      // The folder stays until the tree is loaded again.
      if (!(error instanceof Problem) && !this.#stop.signal.aborted) throw error
    }
  }

  /** The level of a folder of which nothing is loaded yet. */
  #begin(folder: string): Level {
    const roots = folder === TOP && this.#startsAtRoots ? this.#roots : []
    const items = new Map(roots.map((name): [string, Item] => [name, { type: 'folder', name }]))
    const searches = this.#searchesOf(folder)
    const level: Level = { items, searches, place: START, reads: 0, isLoading: false, problem: null }
    this.#levels.set(folder, level)
    this.#levelChanges.value += 1
    return level
  }

  /** Without the right to read all keys, the tree begins with the prefixes that may be read. */
  get #startsAtRoots(): boolean {
    return this.text === '' && !this.#roots.includes('')
  }

  /** Keys that start with the text come first, because they are found at once among any number of keys. */
  #searchesOf(folder: string): readonly Search[] {
    const { text } = this
    const separator = this.#separator
    if (folder !== TOP) return [{ prefix: folder, text: '', separator }]
    if (this.#startsAtRoots) return []
    const isReadable = this.#roots.some((root) => text.startsWith(root))
    const begun = isReadable ? [{ prefix: text, text: '', separator }] : []
    return text === '' ? begun : [...begun, ...this.#roots.map((prefix) => ({ prefix, text, separator }))]
  }

  #add(level: Level, { items, reads }: Found): void {
    for (const item of items) level.items.set(item.name, item)
    this.#change(level, { reads: level.reads + reads })
  }

  #change(level: Level, changed: Partial<Level>): void {
    Object.assign(level, changed)
    this.#levelChanges.value += 1
  }

  /** The folders that a key lies in, from the top to the bottom, each with what it shows: the next folder, or the key. */
  *#placesOf(key: string): Generator<{ readonly folder: string; readonly name: string; readonly isKey: boolean }> {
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

  /** Folders come first, and what has the text as a whole part of its name. */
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

/** Adds or changes an item, unless it is beyond what is loaded: then it comes with its page. Returns whether it did. */
function put({ items, searches, place }: Level, item: Item): boolean {
  const isLoaded = searches.length === 0 || (place.after !== null && item.name <= place.after)
  if (!isLoaded && !items.has(item.name)) return false
  items.set(item.name, item)
  return true
}
