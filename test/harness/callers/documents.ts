/** A typical JSON document. Writes change only `n`, so that field identifies which write a reader saw (see `Keys`). */
export type Document = { readonly n: number; readonly rows: readonly Row[] }

type Row = { readonly id: number; readonly name: string; readonly price: number; readonly ok: boolean }

/**
 * The maximum number of rows in a document. With this many rows, a document is about 30 KB, which is small enough for
 * the lightweight gRPC client to send in one request.
 */
export const ROWS_MAX = 600

/** Creates rows of about 50 bytes of JSON each. */
export function createRows(count: number): readonly Row[] {
  return Array.from({ length: count }, (_, id) => ({ id, name: `item ${id}`, price: id * 3, ok: true }))
}

/** Whether the value is a document with these rows. For speed, this checks only the row count and one random row. */
export function isDocumentWith(rows: readonly Row[], value: unknown): value is Document {
  const document = value as Partial<Document> | null | undefined
  if (!Number.isSafeInteger(document?.n) || document?.rows?.length !== rows.length) return false
  const index = Math.floor(Math.random() * rows.length)
  const row = document.rows[index]
  const expected = rows[index]
  return ROW_FIELDS.every((field) => row?.[field] === expected?.[field])
}

const ROW_FIELDS = ['id', 'name', 'price', 'ok'] as const

/** Serializes a value for a system that stores only text. */
export function textOf(value: string | number | Document): string {
  return typeof value === 'string' ? value : JSON.stringify(value)
}
