// Components shared by the administration pages.
import type { ComponentChildren } from 'preact';
import { api } from '../../data/client';
import { usePermissions } from '../../data/permissions';
import { type Read, useRead } from '../../data/read';
import { go, href } from '../../location';
import { CheckField } from '../../parts/field';
import { Page, Problem } from '../../parts/page';
import { Action, Empty } from '../../parts/small';
import { type Column, Table } from '../../parts/table';
import { to } from '../../router';
import { Filter, filterRows } from '../shared/filter';
import { removeObject } from '../shared/remove';

export interface AdministrationProps {
  /** The object's ID, or "" for the list and for a new object. */
  id: string;
  isNew: boolean;
}

interface ObjectListProps<T> {
  /** The URL segment, such as `auth-methods`. */
  kind: string;
  title: string;
  noun: string;
  read: Read<T[]>;
  columns: Column<T>[];
  idOf: (row: T) => string;
  textOf: (row: T) => unknown[];
  /** The capability required to create an object. */
  needs: string;
  /** The explanation shown for an empty list. */
  empty: ComponentChildren;
}

export function ObjectList<T>(props: ObjectListProps<T>) {
  const { kind, title, noun, read, columns, idOf, textOf, needs, empty } = props;
  const { missingCapability } = usePermissions();
  const rows = read.data;
  const shown = filterRows(rows ?? [], textOf);
  const linkOf = (row: T) => to.administration(kind, idOf(row));
  return (
    <Page
      title={title}
      actions={
        <Action icon="plus" kind="main" denied={missingCapability(needs)} href={href(to.create(kind))}>
          New {noun}
        </Action>
      }
    >
      {!rows ? (
        <Problem error={read.error} what={title.toLowerCase()} />
      ) : rows.length === 0 ? (
        <Empty title={`No ${title.toLowerCase()} yet`}>{empty}</Empty>
      ) : (
        <Table
          name={kind}
          label={title}
          columns={columns}
          rows={shown}
          keyOf={idOf}
          linkOf={linkOf}
          sort="name"
          tools={
            <Filter
              noun={noun}
              many={title.toLowerCase()}
              placeholder="Name or description"
              shown={shown.length}
              all={rows.length}
            />
          }
        />
      )}
    </Page>
  );
}

/** What a kind's form gets from `ObjectPage`, and passes on to `ObjectForm`. */
export interface EditProps<T> {
  noun: string;
  stored: T | undefined;
  reread: () => Promise<T>;
  done: () => void;
}

interface ObjectPageProps<T> {
  kind: string;
  noun: string;
  /** The title of the list. */
  list: string;
  /** "" for a new object. */
  id: string;
  /** The route of the object, without its ID. */
  route: string;
  /** The consequences of deleting it. */
  effect: string;
  /** The capability that is missing to delete it. */
  denied?: string;
  /** Requires the user to type the name before deleting. */
  typed?: boolean;
  below?: (object: T) => ComponentChildren;
  actions?: ComponentChildren;
  children: (edit: EditProps<T>) => ComponentChildren;
}

/** The page that creates an object, or edits and deletes it. */
export function ObjectPage<T extends { Name: string }>(props: ObjectPageProps<T>) {
  const { kind, noun, list, id, route, effect, denied = '', typed = false, below, actions, children } = props;
  const url = `${route}/${encodeURIComponent(id)}`;
  const { data, error, refresh } = useRead<T>(id && url);
  const back = to.administration(kind);
  const done = () => {
    refresh();
    go(back);
  };
  const form = (data || !id) && children({ noun, stored: data, reread: async () => (await api<T>(url)).body, done });
  const name = data?.Name || id;
  return (
    <Page
      title={id ? name : `New ${noun}`}
      below={
        <>
          {data && below?.(data)}
          <a href={href(back)}>All {list}</a>
        </>
      }
      actions={
        data && (
          <>
            {actions}
            <Action kind="danger" denied={denied} onClick={() => removeObject({ name, effect, url, back, typed })}>
              Delete
            </Action>
          </>
        )
      }
    >
      {form ||
        (error?.status === 404 ? (
          <Empty title={`There is no ${noun} ${id}`} />
        ) : (
          <Problem error={error} what={`this ${noun}`} />
        ))}
    </Page>
  );
}

interface MultiChoiceFieldProps {
  label: string;
  /** Undefined until they have loaded. Options without an ID are identified by name. */
  options: { ID?: string; Name: string; Description: string }[] | undefined;
  value: string[];
  onChange: (ids: string[]) => void;
  none: ComponentChildren;
}

/** Check boxes with descriptions. A chosen option that was deleted stays listed, so that it can be removed. */
export function MultiChoiceField({ label, options, value, onChange, none }: MultiChoiceFieldProps) {
  const listed = new Map(options && value.map((id) => [id, { Name: id, Description: 'deleted' }]));
  for (const one of options ?? []) listed.set(one.ID ?? one.Name, one);
  return (
    <fieldset>
      <legend>{label}</legend>
      {options?.length === 0 && <span class="dim">{none}</span>}
      {[...listed]
        .sort(([, a], [, b]) => a.Name.localeCompare(b.Name))
        .map(([id, one]) => (
          <CheckField
            key={id}
            label={
              <>
                {one.Name} <span class="dim">{one.Description}</span>
              </>
            }
            checked={value.includes(id)}
            onChange={(on) => onChange(on ? [...value, id] : value.filter((other) => other !== id))}
          />
        ))}
    </fieldset>
  );
}
