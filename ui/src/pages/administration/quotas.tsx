import { useState } from 'preact/hooks';
import { api } from '../../data/client';
import { usePermissions } from '../../data/permissions';
import { useRead } from '../../data/read';
import type { Namespace, QuotaLimit, QuotaSpec, QuotaUsage } from '../../data/types';
import { go, href } from '../../location';
import { megabytes, megahertz } from '../../logic/format';
import { UsageBar } from '../../parts/bar';
import { Form, FormEnd, TextField } from '../../parts/field';
import { notify } from '../../parts/notice';
import { Page, Section } from '../../parts/page';
import { Action } from '../../parts/small';
import type { Column } from '../../parts/table';
import { to } from '../../router';
import { settings } from '../../settings';
import { removeObject } from '../shared/remove';
import { useUnsaved } from '../shared/unsaved';
import { NoObject, ObjectList } from './object';
import type { AdministrationProps } from './props';

type Measure = 'CPU' | 'MemoryMB';

const limitOf = (quota: QuotaSpec | undefined): QuotaLimit | undefined =>
  quota?.Limits?.find((one) => one.Region === settings.region) ?? quota?.Limits?.[0];

/** Shows usage against a quota's limit, if it has one. */
function Used({ quota, usage, what }: { quota: QuotaSpec; usage: QuotaUsage | undefined; what: Measure }) {
  const limit = limitOf(quota);
  const total = limit?.RegionLimit?.[what] ?? 0;
  const used = usage?.Used?.[limit?.Hash ?? '']?.RegionLimit?.[what] ?? 0;
  const format = what === 'CPU' ? megahertz : megabytes;
  if (total < 0) {
    return <span class="dim">none allowed</span>;
  }
  return total === 0 ? (
    <span>
      {format(used)} <span class="dim">unlimited</span>
    </span>
  ) : (
    <UsageBar name={what === 'CPU' ? 'CPU' : 'Memory'} total={total} reserved={used} format={format} />
  );
}

function columnsOf(usages: QuotaUsage[], namespaces: Namespace[]): Column<QuotaSpec>[] {
  const usageOf = (one: QuotaSpec) => usages.find((usage) => usage.Name === one.Name);
  return [
    {
      id: 'name',
      title: 'Name',
      width: '20%',
      sort: (one) => one.Name,
      cell: (one) => <a href={href(to.administration('quotas', one.Name))}>{one.Name}</a>,
    },
    { id: 'cpu', title: 'CPU', cell: (one) => <Used quota={one} usage={usageOf(one)} what="CPU" /> },
    { id: 'memory', title: 'Memory', cell: (one) => <Used quota={one} usage={usageOf(one)} what="MemoryMB" /> },
    {
      id: 'namespaces',
      title: 'Namespaces',
      cell: (one) =>
        namespaces
          .filter((ns) => ns.Quota === one.Name)
          .map((ns) => ns.Name)
          .join(', '),
    },
    { id: 'description', title: 'Description', cell: (one) => one.Description, wideOnly: true },
  ];
}

export default function Quotas({ id }: AdministrationProps) {
  return id ? <One name={id} /> : <List />;
}

const useUsages = () => useRead<QuotaUsage[]>('/v1/quota-usages', {}, { topics: ['Allocation'] }).data ?? [];

function List() {
  const read = useRead<QuotaSpec[]>('/v1/quotas', {}, { every: 15_000 });
  const usages = useUsages();
  const namespaces = useRead<Namespace[]>('/v1/namespaces', {}, {});
  return (
    <ObjectList
      kind="quotas"
      title="Quotas"
      noun="quota"
      read={read}
      columns={columnsOf(usages, namespaces.data ?? [])}
      idOf={(one) => one.Name}
      textOf={(one) => [one.Name, one.Description]}
      needs="quota:write"
      empty={<p>A quota limits the total resources that jobs in its namespaces can reserve.</p>}
    />
  );
}

function One({ name }: { name: string }) {
  const { missingCapability } = usePermissions();
  const isNew = name === 'new';
  const url = `/v1/quota/${encodeURIComponent(name)}`;
  const read = useRead<QuotaSpec>(isNew ? '' : url, {}, {});
  const usage = useUsages().find((one) => one.Name === name);
  if (isNew) {
    return (
      <Page title="New quota">
        <Edit quota={undefined} />
      </Page>
    );
  }
  const quota = read.data;
  if (!quota) {
    return <NoObject read={read} id={name} kind="quotas" noun="quota" />;
  }
  return (
    <Page
      title={name}
      below={<a href={href(to.administration('quotas'))}>All quotas</a>}
      actions={
        <Action
          kind="danger"
          denied={missingCapability('quota:write')}
          onClick={() =>
            void removeObject({
              name,
              effect: 'A quota can be deleted only if no namespace uses it.',
              url,
              back: to.administration('quotas'),
            })
          }
        >
          Delete
        </Action>
      }
    >
      <Section title="In use">
        <div class="row">
          <Used quota={quota} usage={usage} what="CPU" />
          <Used quota={quota} usage={usage} what="MemoryMB" />
        </div>
      </Section>
      <Edit key={quota.ModifyIndex} quota={quota} />
    </Page>
  );
}

const textOf = (value: number | null | undefined): string => (value ? String(value) : '');

function Edit({ quota }: { quota: QuotaSpec | undefined }) {
  const { missingCapability } = usePermissions();
  const before = limitOf(quota);
  const [name, setName] = useState('');
  const [description, setDescription] = useState(quota?.Description ?? '');
  const [cpu, setCpu] = useState(textOf(before?.RegionLimit?.CPU));
  const [memory, setMemory] = useState(textOf(before?.RegionLimit?.MemoryMB));
  const [variables, setVariables] = useState(textOf(before?.VariablesLimit));
  const [error, setError] = useState('');
  const settled = useUnsaved(name !== '' || cpu !== textOf(before?.RegionLimit?.CPU));
  const denied = missingCapability('quota:write');
  const save = async () => {
    const Name = quota?.Name ?? name.trim();
    const limit = {
      ...before,
      Region: before?.Region ?? settings.region,
      RegionLimit: { ...before?.RegionLimit, CPU: Number(cpu) || 0, MemoryMB: Number(memory) || 0 },
      VariablesLimit: Number(variables) || 0,
    };
    const others = (quota?.Limits ?? []).filter((one) => one !== before);
    try {
      await api('/v1/quota', { method: 'PUT', body: { Name, Description: description, Limits: [limit, ...others] } });
      notify({ tone: 'good', text: `${Name} was saved` });
      settled();
      go(to.administration('quotas'));
    } catch (reason) {
      setError((reason as Error).message);
    }
  };
  return (
    <Form onSubmit={() => void save()}>
      {!quota && <TextField label="Name" value={name} onInput={setName} required mono />}
      <TextField label="Description" value={description} onInput={setDescription} readOnly={!!denied} />
      <TextField
        label="CPU in MHz"
        type="number"
        value={cpu}
        onInput={setCpu}
        readOnly={!!denied}
        hint="Leave this empty for no limit, or enter -1 to allow none."
      />
      <TextField label="Memory in MB" type="number" value={memory} onInput={setMemory} readOnly={!!denied} />
      <TextField
        label="Variables in MB"
        type="number"
        value={variables}
        onInput={setVariables}
        readOnly={!!denied}
        hint="The total size of the variables in this quota's namespaces."
      />
      {denied ? (
        <p class="dim">Your token lacks {denied}, which is required to make changes.</p>
      ) : (
        <FormEnd
          error={error}
          cancel={() => {
            settled();
            go(to.administration('quotas'));
          }}
        />
      )}
    </Form>
  );
}
