// Dialogs of the browser itself (focus stays inside, Escape closes), and the question before something is taken away.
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
      // An answer takes the dialog away without closing it, and the browser would leave the focus nowhere.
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
        if (event.target === node.current) {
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
  /** Only one of those with the same word here can be chosen; the word stands above them. */
  oneOf?: string;
}

export interface Question {
  /** "Stop web?" */
  title: string;
  /** The effect: "stops 12 allocations of web". */
  effect: ComponentChildren;
  /** The button: a verb. */
  action: string;
  danger?: boolean;
  /** Has to be typed first, for what cannot be undone. */
  typed?: string;
  /** Choices that go with it, as check boxes. */
  options?: Option[];
}

type Reply = Record<string, boolean> | undefined;
const asked = signal<(Question & { reply: (reply: Reply) => void }) | undefined>(undefined);

/** Undefined if the reader says no; otherwise the options, by name. */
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
  const answer = (given: Reply) => {
    asked.value = undefined;
    reply(given);
  };
  return (
    <Dialog title={title} onClose={() => answer(undefined)}>
      <form
        class="ask"
        // A key that is still held from what led here is no answer.
        onKeyDown={(event) => event.repeat && event.key === 'Enter' && event.preventDefault()}
        onSubmit={(event) => {
          event.preventDefault();
          if (!typed || text === typed) {
            answer(chosen);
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
          <button type="button" class="button" onClick={() => answer(undefined)}>
            Cancel
          </button>
          <button
            class={`button main ${danger ? 'danger' : ''}`}
            type="submit"
            disabled={!!typed && text !== typed}
            // biome-ignore lint/a11y/noAutofocus: Enter answers a question that takes nothing away
            autofocus={!danger && !typed}
          >
            {action}
          </button>
        </div>
      </form>
    </Dialog>
  );
}
