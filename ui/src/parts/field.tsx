// Labeled form fields.
import type { ComponentChildren } from 'preact';
import { useId, useState } from 'preact/hooks';
import './field.css';
import { Action, Submitting } from './small';

interface TextFieldProps {
  label: ComponentChildren;
  value: string;
  onInput: (text: string) => void;
  /** The height of a multiline field. */
  rows?: number;
  mono?: boolean;
  required?: boolean;
  placeholder?: string;
  /** Help text for the field. */
  hint?: ComponentChildren;
  error?: string;
  readOnly?: boolean;
  type?: 'text' | 'number' | 'date';
}

export function TextField(props: TextFieldProps) {
  const { label, value, onInput, rows, mono, required, placeholder, hint, error, readOnly, type = 'text' } = props;
  const id = useId();
  const shared = {
    id,
    class: `input ${mono ? 'mono' : ''}`,
    value,
    required,
    placeholder,
    readOnly,
    'aria-invalid': !!error,
    'aria-describedby': hint || error ? `${id}-more` : undefined,
    spellcheck: false,
  };
  return (
    <div class="field">
      <label for={id}>{label}</label>
      {rows ? (
        <textarea {...shared} rows={rows} onInput={(event) => onInput(event.currentTarget.value)} />
      ) : (
        <input
          {...shared}
          type={type as 'text'}
          autocomplete="off"
          onInput={(event) => onInput(event.currentTarget.value)}
        />
      )}
      {(hint || error) && (
        <span id={`${id}-more`} class={error ? 'problem' : 'dim'}>
          {error || hint}
        </span>
      )}
    </div>
  );
}

interface ChoiceFieldProps {
  label: string;
  value: string;
  /** Pairs of value and label. */
  options: [string, string][];
  onChange: (value: string) => void;
  disabled?: boolean;
  /** Requires a selection, which blocks submission if there are no options. */
  required?: boolean;
  hint?: ComponentChildren;
}

export function ChoiceField({ label, value, options, onChange, disabled, required, hint }: ChoiceFieldProps) {
  const id = useId();
  return (
    <div class="field">
      <label for={id}>{label}</label>
      <select
        id={id}
        class="input"
        value={value}
        disabled={disabled}
        required={required}
        onChange={(event) => onChange(event.currentTarget.value)}
      >
        {options.map(([name, text]) => (
          <option key={name} value={name}>
            {text}
          </option>
        ))}
      </select>
      {hint && <span class="dim">{hint}</span>}
    </div>
  );
}

export function CheckField({
  label,
  checked,
  onChange,
  disabled,
}: {
  label: ComponentChildren;
  checked: boolean;
  onChange: (checked: boolean) => void;
  disabled?: boolean;
}) {
  return (
    <label class="check">
      <input
        type="checkbox"
        checked={checked}
        disabled={disabled}
        onChange={(event) => onChange(event.currentTarget.checked)}
      />
      <span>{label}</span>
    </label>
  );
}

interface FormProps {
  /** It does not run again until its promise has settled. A rejection is shown in the form. */
  onSubmit: () => Promise<unknown>;
  children: ComponentChildren;
  /** The buttons, which follow the error. */
  end?: ComponentChildren;
  class?: string;
}

/** A form with vertically stacked fields. */
export function Form({ onSubmit, children, end, class: name = 'form' }: FormProps) {
  const [busy, setBusy] = useState(false);
  const [error, setError] = useState('');
  return (
    <form
      class={name}
      onSubmit={(event) => {
        event.preventDefault();
        if (busy) return;
        setBusy(true);
        setError('');
        onSubmit()
          .catch((reason: Error) => setError(reason.message))
          .finally(() => setBusy(false));
      }}
    >
      <Submitting.Provider value={busy}>
        {children}
        {error && (
          <p class="problem" role="alert">
            {error}
          </p>
        )}
        {end}
      </Submitting.Provider>
    </form>
  );
}

interface FormEndProps {
  action?: string;
  denied?: string;
  cancel: () => void;
  /** Further buttons. */
  children?: ComponentChildren;
}

export function FormEnd({ action = 'Save', denied = '', cancel, children }: FormEndProps) {
  return (
    <div class="row">
      <Action type="submit" kind="main" denied={denied}>
        {action}
      </Action>
      <Action onClick={cancel}>Cancel</Action>
      {children}
    </div>
  );
}
