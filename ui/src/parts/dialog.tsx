// Native modal dialogs and confirmation prompts.
import { signal } from '@preact/signals';
import type { ComponentChildren } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';
import './dialog.css';
import { Icon } from './icon';

interface DialogProps {
  title: string;
  children: ComponentChildren;
  onClose: () => void;
  wide?: boolean;
}

export function Dialog({ title, children, onClose, wide }: DialogProps) {
  const node = useRef<HTMLDialogElement>(null);
  useEffect(() => {
    const before = document.activeElement;
    node.current?.showModal();
    return () => {
      // The dialog is unmounted without being closed, so the browser does not restore the focus.
      queueMicrotask(() => {
        if (before instanceof HTMLElement && document.activeElement === document.body) before.focus();
      });
    };
  }, []);
  return (
    <dialog
      ref={node}
      class={`dialog ${wide ? 'wide' : ''}`}
      aria-label={title}
      onClose={onClose}
      onMouseDown={(event) => {
        // The second click of a double click may land beside the dialog that the first has opened.
        if (event.target === node.current && event.detail < 2) {
          node.current?.close();
        }
      }}
    >
      <div class="dialog-inside">
        <header>
          <h2 class="grow">{title}</h2>
          <button type="button" class="button quiet" aria-label="Close" onClick={() => node.current?.close()}>
            <Icon name="close" />
          </button>
        </header>
        {children}
      </div>
    </dialog>
  );
}

interface Option {
  name: string;
  text: string;
  on?: boolean;
  /** The heading of a radio group. Options with the same value are mutually exclusive. */
  oneOf?: string;
}

export interface Question {
  /** The question, such as "Stop web?". */
  title: string;
  /** The consequences, such as "Stops 12 allocations". */
  effect: ComponentChildren;
  /** The verb on the confirmation button. */
  action: string;
  danger?: boolean;
  /** Text that the user must type to confirm an irreversible action. */
  typed?: string;
  /** Additional options, shown as check boxes. */
  options?: Option[];
}

type Reply = Record<string, boolean> | undefined;
const asked = signal<(Question & { reply: (reply: Reply) => void }) | undefined>(undefined);

/** Asks for confirmation. Resolves to the selected options by name, or to undefined if the user cancels. */
export function ask(question: Question): Promise<Reply> {
  return new Promise((reply) => {
    asked.value = { ...question, reply };
  });
}

export function Questions() {
  const question = asked.value;
  return question ? <Ask key={question.title} {...question} /> : null;
}

function Ask({
  title,
  effect,
  action,
  danger,
  typed,
  options = [],
  reply,
}: Question & { reply: (reply: Reply) => void }) {
  const [text, setText] = useState('');
  const [chosen, setChosen] = useState(() => Object.fromEntries(options.map((one) => [one.name, one.on ?? false])));
  const response = (given: Reply) => {
    asked.value = undefined;
    reply(given);
  };
  return (
    <Dialog title={title} onClose={() => response(undefined)}>
      <form
        class="ask"
        // Ignore an Enter key that is still held down from opening the dialog.
        onKeyDown={(event) => event.repeat && event.key === 'Enter' && event.preventDefault()}
        onSubmit={(event) => {
          event.preventDefault();
          if (!typed || text === typed) {
            response(chosen);
          }
        }}
      >
        <div>{effect}</div>
        {options
          .filter((one) => !one.oneOf)
          .map((one) => (
            <label key={one.name} class="check">
              <input
                type="checkbox"
                checked={chosen[one.name] ?? false}
                onChange={(event) => setChosen({ ...chosen, [one.name]: event.currentTarget.checked })}
              />
              {one.text}
            </label>
          ))}
        {[...new Set(options.flatMap((one) => one.oneOf ?? []))].map((title) => {
          const all = options.filter((one) => one.oneOf === title);
          return (
            <fieldset key={title} class="one-of">
              <legend>{title}</legend>
              {all.map(({ name, text: words }) => (
                <label key={name} class="check">
                  <input
                    type="radio"
                    name={title}
                    checked={chosen[name] ?? false}
                    onChange={() =>
                      setChosen({ ...chosen, ...Object.fromEntries(all.map((one) => [one.name, one.name === name])) })
                    }
                  />
                  {words}
                </label>
              ))}
            </fieldset>
          );
        })}
        {typed && (
          <label class="field">
            <span>
              Type <code>{typed}</code> to confirm
            </span>
            <input
              class="input mono"
              value={text}
              onInput={(event) => setText(event.currentTarget.value)}
              autocomplete="off"
            />
          </label>
        )}
        <div class="buttons">
          <button type="button" class="button" onClick={() => response(undefined)}>
            Cancel
          </button>
          <button
            class={`button main ${danger ? 'danger' : ''}`}
            type="submit"
            disabled={!!typed && text !== typed}
            // biome-ignore lint/a11y/noAutofocus: Enter confirms a non-destructive action
            autofocus={!danger && !typed}
          >
            {action}
          </button>
        </div>
      </form>
    </Dialog>
  );
}
