import type { ComponentChildren } from 'preact'

interface TableProps {
  /** What the table lists, for screen readers. */
  readonly caption: string
  /**
   * Each column's heading and optional CSS class. The classes are:
   *
   * - `number` for numeric cells.
   * - `actions` for buttons. Only screen readers see the heading.
   * - `rest` for a column that fills the remaining width.
   */
  readonly columns: readonly (readonly [heading: ComponentChildren, look?: string])[]
  /** The rows. */
  readonly children: ComponentChildren
}

/** A table that scrolls horizontally if it is wider than the screen. */
export function Table({ caption, columns, children }: TableProps) {
  return (
    // biome-ignore lint/a11y/noNoninteractiveTabindex: must be focusable to scroll by keyboard
    <section class="table" aria-label={caption} tabIndex={0}>
      <table>
        <caption class="unseen">{caption}</caption>
        <thead>
          <tr>
            {columns.map(([heading, look], index) => (
              <th key={index} scope="col" class={`hint ${look ?? ''}`}>
                {look === 'actions' ? <span class="unseen">{heading}</span> : heading}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>{children}</tbody>
      </table>
    </section>
  )
}
