import { useState } from 'preact/hooks';
import { api } from '../../data/client';
import { usePermissions } from '../../data/permissions';
import { useRead } from '../../data/read';
import type { JobListStub, Namespace, NodePool, QuotaSpec } from '../../data/types';
import { go, href } from '../../location';
import { plural } from '../../logic/format';
import { ChoiceField, Form, FormEnd, TextField } from '../../parts/field';
import { notify } from '../../parts/notice';
import { Page } from '../../parts/page';
import { Action } from '../../parts/small';
import type { Column } from '../../parts/table';
import { to } from '../../router';
import { removeObject } from '../shared/remove';
import { useUnsaved } from '../shared/unsaved';
import { NoObject, ObjectList } from './object';
import type { AdministrationProps } from './props';

const columnsOf = (jobs: JobListStub[] | undefined): Column<Namespace>[] => [
  {
    id: 'name',
    title: 'Name',
    width: '22%',
    sort: (one) => one.Name,
    cell: (one) => <a href={href(to.administration('namespaces', one.Name))}>{one.Name}</a>,
  },
  {
    id: 'jobs',
    title: 'Jobs',
    width: '90px',
    cell: (one) =>
      jobs && (
        <a href={href(`/ui/jobs?namespace=${encodeURIComponent(one.Name)}`)}>
          {jobs.filter((job) => job.Namespace === one.Name).length}
        </a>
      ),
  },
  { id: 'description', title: 'Description', cell: (one) => one.Description },
  {
    id: 'quota',
    title: 'Quota',
    width: '16%',
    sort: (one) => one.Quota,
    cell: (one) => one.Quota && <a href={href(to.administration('quotas', one.Quota))}>{one.Quota}</a>,
  },
  {
    id: 'pool',
    title: 'Node pool',
    width: '16%',
    cell: (one) => one.NodePoolConfiguration?.Default || 'default',
    wideOnly: true,
  },
];

export default function Namespaces({ id }: AdministrationProps) {
  return id ? <One name={id} /> : <List />;
}

function List() {
  const read = useRead<Namespace[]>('/v1/namespaces', {}, { every: 15_000 });
  const { canRead } = usePermissions();
  const jobs = useRead<JobListStub[]>(canRead('list-jobs') ? '/v1/jobs' : '', { namespace: '*' }, { topics: ['Job'] });
  return (
    <ObjectList
      kind="namespaces"
      title="Namespaces"
      noun="namespace"
      read={read}
      columns={columnsOf(jobs.data)}
      idOf={(one) => one.Name}
      textOf={(one) => [one.Name, one.Description, one.Quota]}
      needs="management"
      empty=""
    />
  );
}

function One({ name }: { name: string }) {
  const { missingCapability } = usePermissions();
  const isNew = name === 'new';
  const url = `/v1/namespace/${encodeURIComponent(name)}`;
  const read = useRead<Namespace>(isNew ? '' : url, {}, {});
  const jobs = useRead<JobListStub[]>(isNew ? '' : '/v1/jobs', { namespace: name }, { topics: ['Job'] });
  if (isNew) {
    return (
      <Page title="New namespace">
        <Edit namespace={undefined} />
      </Page>
    );
  }
  const one = read.data;
  if (!one) {
    return <NoObject read={read} id={name} kind="namespaces" noun="namespace" />;
  }
  return (
    <Page
      title={name}
      below={
        <>
          {jobs.data && (
            <a href={href(`/ui/jobs?namespace=${encodeURIComponent(name)}`)}>{plural(jobs.data.length, 'job')}</a>
          )}
          <a href={href(to.administration('namespaces'))}>All namespaces</a>
        </>
      }
      actions={
        <Action
          kind="danger"
          denied={name === 'default' ? 'permission to delete the built-in namespace' : missingCapability('management')}
          onClick={() =>
            void removeObject({
              name,
              effect: "The namespace's variables are also deleted. All its jobs must be stopped first.",
              url,
              back: to.administration('namespaces'),
              typed: true,
            })
          }
        >
          Delete
        </Action>
      }
    >
      <Edit key={one.ModifyIndex} namespace={one} />
    </Page>
  );
}

/** Converts between a list and a string such as "docker, exec". An empty list is null. */
const toText = (names: string[] | null | undefined): string => (names ?? []).join(', ');
const toNames = (text: string): string[] | null => {
  const names = text
    .split(',')
    .map((one) => one.trim())
    .filter(Boolean);
  return names.length ? names : null;
};

function Edit({ namespace }: { namespace: Namespace | undefined }) {
  const { missingCapability } = usePermissions();
  const quotas = useRead<QuotaSpec[]>(missingCapability('quota:read') ? '' : '/v1/quotas', {}, {});
  const pools = useRead<NodePool[]>('/v1/node/pools', {}, {});
  const [name, setName] = useState('');
  const [description, setDescription] = useState(namespace?.Description ?? '');
  const [quota, setQuota] = useState(namespace?.Quota ?? '');
  const [pool, setPool] = useState(namespace?.NodePoolConfiguration?.Default ?? '');
  const capabilities = namespace?.Capabilities;
  const [drivers, setDrivers] = useState(toText(capabilities?.EnabledTaskDrivers));
  const [without, setWithout] = useState(toText(capabilities?.DisabledTaskDrivers));
  const [error, setError] = useState('');
  const settled = useUnsaved(name !== '' || description !== (namespace?.Description ?? ''));
  const denied = missingCapability('management');
  const save = async () => {
    const Name = namespace?.Name ?? name.trim();
    try {
      await api('/v1/namespace', {
        method: 'PUT',
        body: {
          ...namespace,
          Name,
          Description: description,
          Quota: quota,
          Capabilities: {
            ...capabilities,
            EnabledTaskDrivers: toNames(drivers),
            DisabledTaskDrivers: toNames(without),
          },
          NodePoolConfiguration: { ...namespace?.NodePoolConfiguration, Default: pool || 'default' },
        },
      });
      notify({ tone: 'good', text: `${Name} was saved` });
      settled();
      go(to.administration('namespaces'));
    } catch (reason) {
      setError((reason as Error).message);
    }
  };
  return (
    <Form onSubmit={() => void save()}>
      {!namespace && <TextField label="Name" value={name} onInput={setName} required mono />}
      <TextField label="Description" value={description} onInput={setDescription} readOnly={!!denied} />
      <ChoiceField
        label="Quota"
        value={quota}
        disabled={!!denied}
        options={[['', 'none (unlimited)'], ...names([quota, ...(quotas.data ?? []).map((q) => q.Name)])]}
        onChange={setQuota}
      />
      <ChoiceField
        label="Default node pool"
        value={pool || 'default'}
        disabled={!!denied}
        options={names([pool || 'default', ...(pools.data ?? []).map((one) => one.Name)])}
        onChange={setPool}
      />
      <TextField
        label="Enabled task drivers"
        value={drivers}
        onInput={setDrivers}
        mono
        readOnly={!!denied}
        placeholder="docker, exec"
        hint="Leave this empty to allow all drivers."
      />
      <TextField
        label="Disabled task drivers"
        value={without}
        onInput={setWithout}
        mono
        readOnly={!!denied}
        placeholder="raw_exec"
      />
      {denied ? (
        <p class="dim">Your token lacks {denied}, which is required to make changes.</p>
      ) : (
        <FormEnd
          error={error}
          cancel={() => {
            settled();
            go(to.administration('namespaces'));
          }}
        />
      )}
    </Form>
  );
}

const names = (all: string[]): [string, string][] =>
  [...new Set(all.filter(Boolean))].map((one): [string, string] => [one, one]);
