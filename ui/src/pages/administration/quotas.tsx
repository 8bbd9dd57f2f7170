import { usePermissions } from '../../data/permissions';
import { useRead } from '../../data/read';
import type { Namespace, QuotaLimit, QuotaSpec, QuotaUsage } from '../../data/types';
import { href } from '../../location';
import { megabytes, megahertz } from '../../logic/format';
import { UsageBar } from '../../parts/bar';
import { TextField } from '../../parts/field';
import { Section } from '../../parts/page';
import type { Column } from '../../parts/table';
import { to } from '../../router';
import { settings } from '../../settings';
import { ObjectForm } from '../shared/object_form';
import { type AdministrationProps, type EditProps, ObjectList, ObjectPage } from './object';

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

export default function Quotas({ id, isNew }: AdministrationProps) {
  return id || isNew ? <One id={id} /> : <List />;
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

function One({ id }: { id: string }) {
  const denied = usePermissions().missingCapability('quota:write');
  const usage = useUsages().find((one) => one.Name === id);
  return (
    <ObjectPage<QuotaSpec>
      kind="quotas"
      noun="quota"
      list="quotas"
      id={id}
      route="/v1/quota"
      effect="A quota can be deleted only if no namespace uses it."
      denied={denied}
    >
      {(edit) => (
        <>
          {edit.stored && (
            <Section title="In use">
              <div class="row">
                <Used quota={edit.stored} usage={usage} what="CPU" />
                <Used quota={edit.stored} usage={usage} what="MemoryMB" />
              </div>
            </Section>
          )}
          <Edit {...edit} denied={denied} />
        </>
      )}
    </ObjectPage>
  );
}

const Edit = (edit: EditProps<QuotaSpec> & { denied: string }) => (
  <ObjectForm
    {...edit}
    valuesOf={(one) => ({
      Name: one?.Name ?? '',
      Description: one?.Description ?? '',
      'CPU in MHz': `${limitOf(one)?.RegionLimit?.CPU || ''}`,
      'Memory in MB': `${limitOf(one)?.RegionLimit?.MemoryMB || ''}`,
      'Variables in MB': `${limitOf(one)?.VariablesLimit || ''}`,
    })}
    request={(values, base) => {
      const before = limitOf(base);
      const limit = {
        ...before,
        Region: before?.Region ?? settings.region,
        RegionLimit: { ...before?.RegionLimit, CPU: +values['CPU in MHz'], MemoryMB: +values['Memory in MB'] },
        VariablesLimit: +values['Variables in MB'],
      };
      const Limits = [limit, ...(base?.Limits ?? []).filter((one) => one !== before)];
      return ['/v1/quota', { Name: values.Name.trim(), Description: values.Description, Limits }];
    }}
  >
    {(field) => (
      <>
        {!edit.stored && <TextField {...field('Name')} required mono />}
        <TextField {...field('Description')} />
        <TextField
          {...field('CPU in MHz')}
          type="number"
          hint="Leave this empty for no limit, or enter -1 to allow none."
        />
        <TextField {...field('Memory in MB')} type="number" />
        <TextField
          {...field('Variables in MB')}
          type="number"
          hint="The total size of the variables in this quota's namespaces."
        />
      </>
    )}
  </ObjectForm>
);
