import type { ButtonHTMLAttributes } from 'preact'

interface ButtonProps extends Omit<ButtonHTMLAttributes, 'class'> {
  /**
   * The button's style. Use `main` for a section's single primary action, `danger` for a destructive action, and
   * `quiet` for a button that looks like a link.
   */
  readonly kind?: 'main' | 'danger' | 'quiet'
}

/** A styled button. It does not submit its form unless `type` is `submit`. */
export function Button({ kind, ...attributes }: ButtonProps) {
  return <button type="button" {...attributes} class={kind === undefined ? 'button' : `button ${kind}`} />
}
