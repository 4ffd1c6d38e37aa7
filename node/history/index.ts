export { advance, type Cursor } from './cursor.ts'
export { futureRevision, History, type HistoryHost, type RowsRead } from './history.ts'
export type { Page } from './page-reader.ts'
export { type Change, DEFAULT_HISTORY_BOUNDS, type HistoryBounds, HistoryWindow } from './window.ts'
