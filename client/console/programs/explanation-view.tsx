import { explanationRows } from '../../program/explain-text.ts'
import { examined } from './draft.ts'
import { ERROR_ELEMENT_ID } from './editor/editor.tsx'
import { sentenceOf } from './editor/mistakes.ts'

const SHOWN: ReadonlySet<string> = new Set(['program', 'kind', 'reads', 'scans', 'writes', 'cost'])

/** Shows what the draft program would do. If the program is invalid, shows the error instead. */
export function ExplanationView() {
  const { text, mistake, explanation } = examined.value
  return (
    <div class="explanation" hidden={text.trim() === '' || (mistake ?? explanation) === undefined}>
      <div id={ERROR_ELEMENT_ID}>
        {mistake !== undefined && (
          <p class="bad">
            {mistake.position !== undefined && `Line ${mistake.position.line}: `}
            {sentenceOf(mistake.message)}
          </p>
        )}
        {explanation?.notes.map(({ message, position, isError }) => (
          <p key={message} class={isError ? 'bad' : 'warn'}>
            Line {position.line}: {sentenceOf(message)}
          </p>
        ))}
      </div>
      {mistake === undefined && explanation !== undefined && (
        <dl class="facts">
          {explanationRows(explanation).map(
            ([name, fact], index) =>
              SHOWN.has(name) && (
                <div key={index}>
                  <dt>{name}</dt>
                  <dd>{fact}</dd>
                </div>
              ),
          )}
        </dl>
      )}
    </div>
  )
}
