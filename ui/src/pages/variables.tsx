// Lists variables as a directory tree.
import { namespaceFor, usePermissions } from '../data/permissions';
import type { VariableMetadata } from '../data/types';
import { href, namespace, param } from '../location';
import { plural, time } from '../logic/format';
import { searchFilter } from '../logic/order';
import { Icon } from '../parts/icon';
import { Page, Problem } from '../parts/page';
import { Action, Empty, Time } from '../parts/small';
import { type Column, Table } from '../parts/table';
import { type Place, to } from '../router';
import { Filter, filterRows, TruncationNote, usePartialList } from './shared/filter';
import './variables.css';

const VARIABLES_MAX = 2000;
const WRITE = 'write on variables';

/** A variable or a directory. */
interface Row {
  key: string;
  name: string;
  target: string;
  /** The number of variables in a directory, or 0 for a variable. */
  inside: number;
  namespace: string;
  changed: number;
}

function rowsOf(variables: VariableMetadata[], directory: string): Row[] {
  const folders = new Map<string, Row>();
  const out: Row[] = [];
  const start = directory ? `${directory}/` : '';
  for (const one of variables) {
    if (!one.Path.startsWith(start)) {
      continue;
    }
    const rest = one.Path.slice(start.length);
    const changed = time(one.ModifyTime);
    const slash = rest.indexOf('/');
    if (slash < 0) {
      const target = to.variable(one.Path, one.Namespace);
      out.push({
        key: `${one.Namespace}/${one.Path}`,
        name: rest,
        target,
        inside: 0,
        namespace: one.Namespace,
        changed,
      });
      continue;
    }
    const name = rest.slice(0, slash);
    const before = folders.get(name);
    if (before) {
      ++before.inside;
      before.changed = Math.max(before.changed, changed);
      before.namespace = before.namespace === one.Namespace ? before.namespace : 'several';
    } else {
      const target = to.variables(start + name);
      folders.set(name, { key: `${name}/`, name, target, inside: 1, namespace: one.Namespace, changed });
    }
  }
  return [...folders.values(), ...out];
}

const columnsOf = (severalNamespaces: boolean): Column<Row>[] => [
  {
    id: 'name',
    title: 'Name',
    width: '50%',
    // Directories sort first.
    sort: (one) => `${one.inside ? 0 : 1}${one.name}`,
    cell: (one) => (
      <a class="path" href={href(one.target)}>
        <Icon name={one.inside ? 'folder' : 'variables'} />
        {one.name}
      </a>
    ),
  },
  { id: 'inside', title: 'Variables', cell: (one) => (one.inside ? plural(one.inside, 'variable') : '') },
  {
    id: 'namespace',
    title: 'Namespace',
    sort: (one) => one.namespace,
    cell: (one) => one.namespace,
    extra: !severalNamespaces,
  },
  {
    id: 'changed',
    title: 'Changed',
    width: '110px',
    align: 'right',
    sort: (one) => one.changed,
    descending: true,
    cell: (one) => <Time at={one.changed} />,
  },
];

export default function VariablesPage({ place }: { place: Place }) {
  const directory = place.item;
  const list = usePartialList<VariableMetadata>(
    '/v1/vars',
    { namespace: namespace.value, prefix: directory ? `${directory}/` : '', per_page: VARIABLES_MAX },
    { every: 5000 },
    () => ({ filter: searchFilter(param('search'), ['Path', 'Namespace']) }),
  );
  const { data, error } = list;
  // The filter searches all subdirectories.
  const searching = param('search') !== '';
  const found = filterRows(data ?? [], (one) => [one.Path, one.Namespace]);
  const rows = searching
    ? found.map((one): Row => {
        const target = to.variable(one.Path, one.Namespace);
        const key = `${one.Namespace}/${one.Path}`;
        return { key, name: one.Path, target, inside: 0, namespace: one.Namespace, changed: time(one.ModifyTime) };
      })
    : rowsOf(data ?? [], directory);
  const { permissions, missingCapability } = usePermissions();
  const all = namespace.value === '*';
  const writable = namespaceFor(permissions, WRITE, all ? 'default' : namespace.value);
  const create = to.newVariable(directory ? `${directory}/` : '', all && writable === 'default' ? '' : writable);
  return (
    <Page
      title={directory || 'Variables'}
      heading={<Breadcrumbs path={directory} />}
      actions={
        <Action icon="plus" kind="main" denied={missingCapability(WRITE)} href={href(create)}>
          New variable
        </Action>
      }
    >
      {!data ? (
        <Problem error={error} what="variables" />
      ) : data.length === 0 && !searching ? (
        <Empty title={directory ? 'This directory is empty' : 'No variables yet'}>
          <p>
            Variables store encrypted secrets and settings for tasks. The variable <code>nomad/jobs/NAME</code> is
            readable by the tasks of the job NAME without an ACL policy.
          </p>
        </Empty>
      ) : (
        <>
          <Table
            name="variables"
            label="Variables"
            columns={columnsOf(new Set(data.map((one) => one.Namespace)).size > 1)}
            rows={rows}
            keyOf={(one) => one.key}
            linkOf={(one) => one.target}
            sort="name"
            tools={
              <Filter
                noun="variable"
                placeholder="Part of a path"
                shown={found.length}
                all={data.length}
                more={!!list.response?.next}
              />
            }
          />
          <TruncationNote list={list} noun="variable" which="first" />
        </>
      )}
    </Page>
  );
}

/** Breadcrumb links to the parent directories. */
export function Breadcrumbs({ path, last = '' }: { path: string; last?: string }) {
  const parts = path.split('/').filter(Boolean);
  return (
    <span class="folders">
      {path || last ? <a href={href('/ui/variables')}>Variables</a> : 'Variables'}
      {parts.map((one, at) => {
        const directory = parts.slice(0, at + 1).join('/');
        return (
          <span key={directory}>
            <span class="dim"> / </span>
            {at === parts.length - 1 && !last ? one : <a href={href(to.variables(directory))}>{one}</a>}
          </span>
        );
      })}
      {last && (
        <>
          <span class="dim"> / </span>
          {last}
        </>
      )}
    </span>
  );
}
