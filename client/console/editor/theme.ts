import type { Extension } from '@codemirror/state'
import { EditorView } from '@codemirror/view'

/** The theme for all editors, based on the page's colours. */
export const theme: Extension = [
  // The nonce lets editors add styles to the page under its Content Security Policy.
  EditorView.cspNonce.of(document.querySelector<HTMLElement>('[nonce]')?.nonce ?? ''),
  EditorView.theme({
    '&': { backgroundColor: 'var(--surface)', color: 'var(--text)', fontSize: 'var(--size-text)' },
    '&.cm-focused': { outline: '2px solid var(--accent)', outlineOffset: '-2px' },
    '.cm-scroller': { fontFamily: 'var(--font-code)', lineHeight: '1.55', overflow: 'auto' },
    '.cm-content': { caretColor: 'var(--text)', padding: '0.5rem 0' },
    '.cm-gutters': { backgroundColor: 'transparent', border: '0', color: 'var(--muted)' },
    '.cm-content ::selection': { backgroundColor: 'var(--marked)' },
    '.cm-placeholder': { color: 'var(--muted)' },
    '&.cm-focused .cm-matchingBracket': { backgroundColor: 'var(--marked)' },
    '&.cm-focused .cm-nonmatchingBracket': { backgroundColor: 'var(--bad-ground)' },
    '.cm-tooltip': { backgroundColor: 'var(--surface)', border: '1px solid var(--line-strong)', color: 'var(--text)' },
    '.cm-tooltip-autocomplete > ul': { fontFamily: 'var(--font-code)', maxWidth: 'calc(100vw - 3rem)' },
    '.cm-tooltip.cm-tooltip-autocomplete > ul > li': { padding: '0.2rem 0.5rem' },
    '.cm-tooltip-autocomplete ul li[aria-selected]': { backgroundColor: 'var(--accent)', color: 'var(--on-accent)' },
    '.cm-completionDetail': { fontStyle: 'normal', opacity: '0.8' },
    '.cm-completionInfo': { fontFamily: 'var(--font-text)', maxWidth: '20rem', whiteSpace: 'pre-wrap' },
    '.cm-diagnostic-error': { borderLeftColor: 'var(--bad)' },
    '.cm-lintRange-error': {
      backgroundImage: 'none',
      textDecoration: 'underline wavy var(--bad)',
      textDecorationSkipInk: 'none',
      textUnderlineOffset: '0.2em',
    },
    '.cm-foldPlaceholder': { backgroundColor: 'var(--hover)', border: '0', color: 'var(--muted)', padding: '0 0.4rem' },
    '.cm-panels': { backgroundColor: 'var(--hover)', color: 'var(--text)' },
    '.cm-searchMatch': { backgroundColor: 'var(--found)' },
    '.look-keyword': { color: 'var(--code-word)' },
    '.look-constant, .look-number': { color: 'var(--code-number)' },
    '.look-function, .look-parameter': { color: 'var(--accent)' },
    '.look-string': { color: 'var(--code-string)' },
    '.look-comment': { color: 'var(--code-comment)' },
    '.look-wrong': { color: 'var(--bad)' },
  }),
]
