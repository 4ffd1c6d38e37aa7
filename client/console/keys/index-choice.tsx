import { Field } from '../ui/field.tsx'
import type { IndexQuery } from './index-rows.ts'

interface IndexChoiceProps {
  readonly offered: readonly IndexQuery[]
  /** Null if the table is in key order. */
  readonly query: IndexQuery | null
  readonly onChange: (query: IndexQuery | null) => void
}

/** Chooses an index, its leading values and the direction. A column's field appears once the previous one has a value. */
export function IndexChoice({ offered, query, onChange }: IndexChoiceProps) {
  const choose = (name: string) => onChange(offered.find(({ index }) => index.name === name) ?? null)
  return (
    <div class="row index-choice">
      <Field label="Index" as="select" value={query?.index.name ?? ''} onText={choose}>
        <option value="">none (key order)</option>
        {offered.map(({ index: { name } }) => (
          <option key={name}>{name}</option>
        ))}
      </Field>
      {query?.index.columns.slice(0, query.values.length + 1).map(({ name, type }, at) => {
        const { values, fixed } = query
        const options = type.kind === 'union' ? type.values : type.kind === 'bool' ? ['false', 'true'] : undefined
        const enter = (text: string) =>
          onChange({
            ...query,
            values: text === '' ? values.slice(0, at) : [...values.slice(0, at), text, ...values.slice(at + 1)],
          })
        const shared = { label: name, value: values[at] ?? '', onText: enter }
        if (at < fixed) return null
        if (options === undefined) return <Field key={name} {...shared} isCode placeholder="any" />
        return (
          <Field key={name} {...shared} as="select">
            <option value="">any</option>
            {options.map((option) => (
              <option key={option}>{option || '""'}</option>
            ))}
          </Field>
        )
      })}
      {query !== null && (
        <label class="row">
          <input
            type="checkbox"
            checked={query.isReverse}
            onChange={() => onChange({ ...query, isReverse: !query.isReverse })}
          />
          Reverse
        </label>
      )}
    </div>
  )
}
