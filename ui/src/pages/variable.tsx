// Shows and edits a variable. Values are hidden until requested.
import { useRef, useState } from 'preact/hooks';
import { ApiError, write } from '../data/client';
import { missingVariableCapability, usePermissions } from '../data/permissions';
import { useRead } from '../data/read';
import type { Namespace, VariableMetadata } from '../data/types';
import { go, href, param, setParams } from '../location';
import { plural, time } from '../logic/format';
import { fromItems, type Item, itemsOfJson, itemsProblem, toItems } from '../logic/items';
import { copyText } from '../parts/copy';
import { ask } from '../parts/dialog';
import { ChoiceField, Form, FormEnd, TextField } from '../parts/field';
import { notify } from '../parts/notice';
import { Page, Problem, Section } from '../parts/page';
import { Action, Empty, Time } from '../parts/small';
import { type Place, to } from '../router';
import { Conflict } from './shared/conflict';
import { useUnsaved } from './shared/unsaved';
import { Breadcrumbs } from './variables';

interface Variable extends VariableMetadata {
  Items: Record<string, string> | null;
}

/** Variables have no events, so the page polls. */
const EVERY_MS = 5000;

const urlOf = (path: string): string => `/v1/var/${path.split('/').map(encodeURIComponent).join('/')}`;

export default function VariablePage({ place }: { place: Place }) {
  const path = place.id;
  const namespace = place.namespace ?? (param('namespace') || 'default');
  const { permissions } = usePermissions();
  const { data, error, refresh } = useRead<Variable>(path ? urlOf(path) : '', { namespace }, { every: EVERY_MS });
  if (place.tab === 'new') {
    return (
      <Page title="New variable">
        <Edit before={undefined} namespace={namespace} path={param('path')} done={() => undefined} />
      </Page>
    );
  }
  const last = path.split('/').at(-1) ?? '';
  const heading = <Breadcrumbs path={path.split('/').slice(0, -1).join('/')} last={last} />;
  const editing = param('edit') !== '' || place.tab === 'edit';
  const gone = error?.status === 404;
  if (!data || (gone && !editing)) {
    return (
      <Page title={path} heading={heading}>
        {gone ? (
          <Empty title={`There is no variable ${path} in namespace ${namespace}`}>
            <Action
              icon="plus"
              href={href(to.newVariable(path, namespace))}
              denied={missingVariableCapability(permissions, 'write', namespace, path)}
            >
              Create it
            </Action>
          </Empty>
        ) : (
          <Problem error={error} what="this variable" />
        )}
      </Page>
    );
  }
  const unwritable =
    missingVariableCapability(permissions, 'write', namespace, path) || (data.Lock ? 'the lock on this variable' : '');
  const remove = async () => {
    const reply = await ask({
      title: `Delete ${path}?`,
      effect: `Deletes ${plural(Object.keys(data.Items ?? {}).length, 'value')}. Tasks that read this variable keep their current values until they restart.`,
      action: 'Delete',
      danger: true,
    });
    if (!reply) {
      return;
    }
    try {
      await write(urlOf(path), { method: 'DELETE', query: { namespace }, cas: data.ModifyIndex });
      notify({ tone: 'good', text: `${path} was deleted` });
      go(to.variables(path.split('/').slice(0, -1).join('/')));
    } catch (reason) {
      const changed = reason instanceof ApiError && reason.status === 409;
      notify({
        tone: 'bad',
        text: changed ? `${path} was changed after you opened it. Review it and try again.` : (reason as Error).message,
      });
      refresh();
    }
  };
  return (
    <Page
      title={path}
      heading={heading}
      below={
        <>
          {namespace !== 'default' && <span>namespace {namespace}</span>}
          <span>
            changed <Time at={time(data.ModifyTime)} />
          </span>
          <Readers path={path} namespace={namespace} />
          {data.Lock && <span class="wait-word">locked by a program</span>}
        </>
      }
      actions={
        editing ? null : (
          <>
            <Action icon="edit" shortcut="e" denied={unwritable} onClick={() => setParams({ edit: 'yes' })}>
              Edit
            </Action>
            <Action
              kind="danger"
              denied={missingVariableCapability(permissions, 'destroy', namespace, path)}
              onClick={() => remove()}
            >
              Delete
            </Action>
          </>
        )
      }
    >
      {editing ? (
        <Edit
          before={data}
          gone={gone}
          namespace={namespace}
          path={path}
          done={() => {
            go(to.variable(path, namespace), 'replace');
            refresh();
          }}
        />
      ) : (
        <Items values={data.Items ?? {}} />
      )}
    </Page>
  );
}

/** Shows which tasks can read the variable without a policy. */
function Readers({ path, namespace }: { path: string; namespace: string }) {
  const [, area, job, group, task] = /^nomad(\/jobs)(?:\/([^/]+))?(?:\/([^/]+))?(?:\/([^/]+))?$/.exec(path) ?? [];
  if (!area) {
    return null;
  }
  if (!job) {
    return <span>readable by the tasks of all jobs</span>;
  }
  return (
    <span>
      readable by {task ? `task ${task}` : group ? `the tasks of group ${group}` : 'the tasks'} of job{' '}
      <a href={href(to.job(job, namespace))}>{job}</a>
    </span>
  );
}

function Items({ values }: { values: Record<string, string> }) {
  const [shown, setShown] = useState<Set<string>>(new Set());
  const names = Object.keys(values).sort();
  const all = shown.size === names.length;
  return (
    <Section
      title="Values"
      tools={
        <>
          <Action kind="quiet" onClick={() => setShown(new Set(all ? [] : names))}>
            {all ? 'Hide all' : 'Show all'}
          </Action>
          <Action kind="quiet" icon="copy" onClick={() => copyText(JSON.stringify(values, null, 2))}>
            Copy as JSON
          </Action>
        </>
      }
    >
      <table class="items">
        <tbody>
          {names.map((name) => (
            <tr key={name}>
              <th scope="row">{name}</th>
              <td>
                {shown.has(name) ? (
                  <pre>{values[name]}</pre>
                ) : (
                  <button
                    type="button"
                    class="button quiet"
                    aria-label={`Show ${name}`}
                    onClick={() => setShown(new Set([...shown, name]))}
                  >
                    •••••• show
                  </button>
                )}
              </td>
              <td>
                <Action kind="quiet" icon="copy" label={`Copy ${name}`} onClick={() => copyText(values[name] ?? '')} />
              </td>
            </tr>
          ))}
        </tbody>
      </table>
    </Section>
  );
}

interface EditProps {
  /** The stored variable, or undefined when creating one. */
  before: Variable | undefined;
  /** True if the variable was deleted during editing. */
  gone?: boolean;
  namespace: string;
  path: string;
  done: () => void;
}

function Edit({ before, gone, namespace, path: given, done }: EditProps) {
  const { permissions, missingCapability } = usePermissions();
  const { data: namespaces = [] } = useRead<Namespace[]>(before ? '' : '/v1/namespaces');
  const [path, setPath] = useState(given);
  const [place, setPlace] = useState(namespace === '*' ? 'default' : namespace);
  const [items, setItems] = useState<Item[]>(before ? toItems(before.Items ?? {}) : [{ name: '', value: '' }]);
  const [json, setJson] = useState<string | undefined>();
  const [error, setError] = useState('');
  const [other, setOther] = useState<Variable | undefined>();
  /** The check-and-set index of the version that the user began with. Background refreshes do not change it. */
  const [index] = useState(before?.ModifyIndex ?? 0);
  const [changed, setChanged] = useState(false);
  const settled = useUnsaved(changed);

  // Focus the name field of a newly added row.
  const adds = useRef(false);
  const focusAdded = (field: HTMLInputElement | null) => {
    if (field && adds.current) {
      adds.current = false;
      field.focus();
    }
  };

  const current = (): Item[] | string => (json === undefined ? items : itemsOfJson(json));
  const change = (next: Item[]) => {
    setChanged(true);
    setItems(next);
  };
  const leave = (saved?: { Path: string; Namespace: string }) => {
    setChanged(false);
    settled();
    if (before) done();
    else go(saved ? to.variable(saved.Path, saved.Namespace) : to.variables(given.replace(/\/$/, '')), 'replace');
  };
  const compare = (mine: Item[], theirs: Variable) => {
    change(mine);
    setJson(undefined);
    setOther(theirs);
  };
  const save = async (cas = index) => {
    const now = current();
    const own = { Namespace: place, Path: path.trim() };
    const unnamed = !own.Path ? 'A variable needs a path.' : own.Path.endsWith('/') && 'The path must end with a name.';
    const problem = typeof now === 'string' ? now : (!before && unnamed) || itemsProblem(now);
    if (problem || typeof now === 'string') throw new Error(problem);
    try {
      await write(urlOf(own.Path), { query: { namespace: place }, cas, body: { ...own, Items: fromItems(now) } });
    } catch (reason) {
      if (!(reason instanceof ApiError && reason.status === 409)) throw reason;
      const theirs = JSON.parse(reason.message) as Variable;
      // The conflict response has only the name for both locked and deleted variables.
      if (!theirs.ModifyIndex && (!cas || before?.Lock)) throw new Error('A program holds a lock on this variable.');
      return compare(now, theirs);
    }
    notify({ tone: 'good', text: `${path} was saved` });
    leave(own);
  };
  const toggleJson = () => {
    if (json === undefined) {
      setJson(JSON.stringify(fromItems(items), null, 2));
      return;
    }
    const read = itemsOfJson(json);
    if (typeof read === 'string') {
      setError(read);
    } else {
      setError('');
      setItems(read);
      setJson(undefined);
    }
  };

  if (other) {
    return (
      <Conflict
        noun="variable"
        mine={fromItems(items)}
        stored={other.ModifyIndex ? (other.Items ?? {}) : undefined}
        takeMine={() => save(other.ModifyIndex)}
        takeTheirs={() => leave(other)}
        back={() => setOther(undefined)}
      />
    );
  }
  const denied = path.trim()
    ? missingVariableCapability(permissions, 'write', place, path.trim())
    : missingCapability('write on variables', place);
  const newer = before && index > 0 && (gone ? { ...before, Items: null, ModifyIndex: 0 } : before);
  return (
    <Form
      onSubmit={save}
      end={
        <FormEnd denied={denied} cancel={() => leave()}>
          <span class="grow" />
          <Action kind="quiet" onClick={toggleJson}>
            {json === undefined ? 'Edit as JSON' : 'Edit as table'}
          </Action>
        </FormEnd>
      }
    >
      {newer && (gone || newer.ModifyIndex > index) && (
        <p class="wait-word" role="status">
          Another user has {gone ? 'deleted' : 'changed'} this variable since you opened it.{' '}
          <Action
            kind="quiet"
            onClick={() => {
              const mine = current();
              if (typeof mine === 'string') setError(mine);
              else compare(mine, newer);
            }}
          >
            Compare
          </Action>
        </p>
      )}
      {!before && (
        <>
          <TextField
            label="Path"
            value={path}
            onInput={(text) => {
              setPath(text);
              setChanged(true);
            }}
            mono
            placeholder="nomad/jobs/web"
            hint="Separate directories with /. Tasks of the job web can read nomad/jobs/web."
          />
          {namespaces.length > 1 && (
            <ChoiceField
              label="Namespace"
              value={place}
              options={namespaces.map((one) => [one.Name, one.Name])}
              onChange={setPlace}
            />
          )}
        </>
      )}
      {json === undefined ? (
        <fieldset>
          <legend>Values</legend>
          {items.map((one, at) => (
            // biome-ignore lint/suspicious/noArrayIndexKey: rows are identified by position, because names change
            <div key={at} class="item-edit">
              <input
                class="input mono"
                ref={at === items.length - 1 ? focusAdded : null}
                aria-label={`Name ${at + 1}`}
                placeholder="name"
                autocomplete="off"
                value={one.name}
                onInput={(event) => change(items.with(at, { ...one, name: event.currentTarget.value }))}
              />
              <textarea
                class="input mono"
                rows={1}
                aria-label={`Value of ${one.name || `name ${at + 1}`}`}
                placeholder="value"
                spellcheck={false}
                value={one.value}
                onInput={(event) => change(items.with(at, { ...one, value: event.currentTarget.value }))}
              />
              <Action
                kind="quiet"
                icon="close"
                label={`Remove ${one.name || `name ${at + 1}`}`}
                onClick={() => change(items.filter((_, place) => place !== at))}
              />
            </div>
          ))}
          <div>
            <Action
              kind="quiet"
              icon="plus"
              onClick={() => {
                adds.current = true;
                change([...items, { name: '', value: '' }]);
              }}
            >
              Add a value
            </Action>
          </div>
        </fieldset>
      ) : (
        <TextField
          label="Values as JSON"
          value={json}
          rows={12}
          mono
          onInput={(text) => {
            setJson(text);
            setChanged(true);
          }}
        />
      )}
      {error && (
        <p class="problem" role="alert">
          {error}
        </p>
      )}
    </Form>
  );
}
