import { usePermissions } from '../../data/permissions';
import { useRead } from '../../data/read';
import type { JobListStub, Namespace, NodePool, QuotaSpec } from '../../data/types';
import { href } from '../../location';
import { plural } from '../../logic/format';
import { ChoiceField, TextField } from '../../parts/field';
import type { Column } from '../../parts/table';
import { to } from '../../router';
import { ObjectForm } from '../shared/object_form';
import { type AdministrationProps, type EditProps, ObjectList, ObjectPage } from './object';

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

export default function Namespaces({ id, isNew }: AdministrationProps) {
  return id || isNew ? <One id={id} /> : <List />;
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

function One({ id }: { id: string }) {
  const denied = usePermissions().missingCapability('management');
  const jobs = useRead<JobListStub[]>(id && '/v1/jobs', { namespace: id }, { topics: ['Job'] }).data;
  return (
    <ObjectPage<Namespace>
      kind="namespaces"
      noun="namespace"
      list="namespaces"
      id={id}
      route="/v1/namespace"
      effect="Only a namespace without running jobs, variables, volumes and a quota can be deleted."
      denied={id === 'default' ? 'permission to delete the built-in namespace' : denied}
      typed
      below={() =>
        jobs && <a href={href(`/ui/jobs?namespace=${encodeURIComponent(id)}`)}>{plural(jobs.length, 'job')}</a>
      }
    >
      {(edit) => <Edit {...edit} denied={denied} />}
    </ObjectPage>
  );
}

/** Converts a string such as "docker, exec" to a list. An empty list is null. */
const toNames = (text: string): string[] | null => text.match(/[^\s,]+/g);

const names = (chosen: string, all: { Name: string }[] = []): [string, string][] =>
  [...new Set([chosen, ...all.map((one) => one.Name)].filter(Boolean))].map((one): [string, string] => [one, one]);

function Edit(edit: EditProps<Namespace> & { denied: string }) {
  const quotas = useRead<QuotaSpec[]>(usePermissions().canRead('quota:read') ? '/v1/quotas' : '').data;
  const pools = useRead<NodePool[]>('/v1/node/pools').data;
  return (
    <ObjectForm
      {...edit}
      valuesOf={(one) => ({
        Name: one?.Name ?? '',
        Description: one?.Description ?? '',
        Quota: one?.Quota ?? '',
        'Default node pool': one?.NodePoolConfiguration?.Default || 'default',
        'Enabled task drivers': one?.Capabilities?.EnabledTaskDrivers?.join(', ') ?? '',
        'Disabled task drivers': one?.Capabilities?.DisabledTaskDrivers?.join(', ') ?? '',
      })}
      request={(values, base) => [
        '/v1/namespace',
        {
          ...base,
          Name: values.Name.trim(),
          Description: values.Description,
          Quota: values.Quota,
          Capabilities: {
            ...base?.Capabilities,
            EnabledTaskDrivers: toNames(values['Enabled task drivers']),
            DisabledTaskDrivers: toNames(values['Disabled task drivers']),
          },
          NodePoolConfiguration: { ...base?.NodePoolConfiguration, Default: values['Default node pool'] },
        },
      ]}
    >
      {(field, values) => (
        <>
          {!edit.stored && <TextField {...field('Name')} required mono />}
          <TextField {...field('Description')} />
          <ChoiceField {...field('Quota')} options={[['', 'none (unlimited)'], ...names(values.Quota, quotas)]} />
          <ChoiceField {...field('Default node pool')} options={names(values['Default node pool'], pools)} />
          <TextField
            {...field('Enabled task drivers')}
            mono
            placeholder="docker, exec"
            hint="Leave this empty to allow all drivers."
          />
          <TextField {...field('Disabled task drivers')} mono placeholder="raw_exec" />
        </>
      )}
    </ObjectForm>
  );
}
