// The form of a stored object. It creates only what does not exist, and saves only over the version that it shows.
import type { ComponentChildren } from 'preact';
import { useState } from 'preact/hooks';
import { ApiError, write } from '../../data/client';
import { Form, FormEnd } from '../../parts/field';
import { notify } from '../../parts/notice';
import { Conflict } from './conflict';
import { useUnsaved } from './unsaved';

/** The values of the fields, by their labels. */
type Values = Record<string, string | boolean | string[]>;

/** Returns the props of the field with this label. They fit each kind of field. */
export type Field<V> = <K extends keyof V & string>(
  label: K,
) => Record<'value' | 'checked', V[K]> &
  Record<'onInput' | 'onChange', (value: V[K]) => void> &
  Record<'readOnly' | 'disabled', boolean> & { label: K };

interface ObjectFormProps<T, V> {
  noun: string;
  /** Undefined for a new object. */
  stored: T | undefined;
  /** Reads the stored object again. */
  reread: () => Promise<T>;
  valuesOf: (object: T | undefined) => V;
  /** Returns the route and the body of the write. It may throw an error for the user. */
  request: (values: V, base: T | undefined) => [path: string, body: object];
  /** Called with the response after saving, and without one if the user gives up. */
  done: (saved?: { values: V; body: T }) => void;
  denied?: string;
  action?: string;
  children: (field: Field<V>, values: V) => ComponentChildren;
}

const asText = (values: Values) => Object.fromEntries(Object.entries(values).map(([name, one]) => [name, `${one}`]));

export function ObjectForm<T extends { ModifyIndex: number }, V extends Values>(props: ObjectFormProps<T, V>) {
  const { noun, stored, reread, valuesOf, request, done, denied = '', action = 'Save', children } = props;
  // The form follows the stored object until the first edit.
  const [draft, setDraft] = useState<{ base: T | undefined; values: V } | undefined>();
  const [other, setOther] = useState<{ object: T; index: number } | undefined>();
  const { base, values } = draft ?? { base: stored, values: valuesOf(stored) };
  const settled = useUnsaved(!!draft);
  const leave: typeof done = (saved) => {
    settled();
    setDraft(undefined);
    setOther(undefined);
    done(saved);
  };
  const save = async (over = base, cas = base?.ModifyIndex ?? 0): Promise<void> => {
    const [path, body] = request(values, over);
    try {
      const response = await write<T & { Updated?: boolean }>(path, { body, cas });
      // Nomad's routes for cluster settings report a conflict in the body.
      if (response.body?.Updated === false) throw new ApiError(409, `the ${noun} was changed since it was read`);
      notify({ tone: 'good', text: `${values.Name || `The ${noun}`} was saved` });
      leave({ values, body: response.body });
    } catch (error) {
      if (!(error instanceof ApiError && error.status === 409 && over)) throw error;
      const object = await reread();
      const index = error.index || object.ModifyIndex;
      // A region's copy of a global object has another index than the original, which the servers compare.
      if (object.ModifyIndex === over.ModifyIndex && cas === over.ModifyIndex && index !== cas)
        return save(over, index);
      setDraft({ base, values });
      setOther({ object, index });
    }
  };
  if (other) {
    return (
      <Conflict
        noun={noun}
        mine={asText(values)}
        stored={asText(valuesOf(other.object))}
        takeMine={() => save(other.object, other.index)}
        takeTheirs={() => leave()}
        back={() => setOther(undefined)}
      />
    );
  }
  const field: Field<V> = (label) => {
    const set = (value: unknown) =>
      setDraft((now) => ({ base, values: { ...(now?.values ?? values), [label]: value } }));
    const value = values[label];
    return { label, value, checked: value, onInput: set, onChange: set, readOnly: !!denied, disabled: !!denied };
  };
  return (
    <Form onSubmit={save} end={<FormEnd action={action} denied={denied} cancel={() => leave()} />}>
      {children(field, values)}
    </Form>
  );
}
