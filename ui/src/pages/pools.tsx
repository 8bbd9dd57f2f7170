import { api } from '../data/client';
import { type JobRow, useJobs } from '../data/jobs';
import { usePermissions } from '../data/permissions';
import { useRead } from '../data/read';
import type { NodeListStub, NodePool, NodeUsageSums } from '../data/types';
import { go, href, param, setParams } from '../location';
import { plural, time } from '../logic/format';
import { isFilter } from '../logic/order';
import { ChoiceField, TextField } from '../parts/field';
import { Page, Problem, Section } from '../parts/page';
import { Pairs } from '../parts/pairs';
import { Action, Empty, MissingCapability, StatusText, Time } from '../parts/small';
import { type Column, Table } from '../parts/table';
import { type Place, to } from '../router';
import { NODE_COLUMNS } from './nodes';
import { TruncationNote } from './shared/filter';
import { ObjectForm } from './shared/object_form';
import { removeObject } from './shared/remove';
import { usageColumns } from './shared/usage';

const BUILT_IN = new Set(['default', 'all']);
const ALGORITHMS: [string, string][] = [
  ['', 'cluster default'],
  ['binpack', 'fill nodes one after another (binpack)'],
  ['spread', 'spread over all nodes (spread)'],
];

type Row = NodePool & { usage: NodeUsageSums['All'] | undefined };

const COLUMNS: Column<Row>[] = [
  {
    id: 'name',
    title: 'Name',
    width: '11%',
    sort: (one) => one.Name,
    cell: (one) => <a href={href(to.pool(one.Name))}>{one.Name}</a>,
  },
  {
    id: 'nodes',
    title: 'Nodes ready',
    width: '104px',
    sort: (one) => one.usage?.Nodes ?? 0,
    descending: true,
    cell: (one) => {
      const { Ready = 0, Nodes = 0 } = one.usage ?? {};
      return Ready === Nodes ? Nodes : `${Ready} of ${Nodes}`;
    },
  },
  {
    id: 'allocs',
    title: 'Allocations',
    width: '96px',
    sort: (one) => one.usage?.Usage.Allocs ?? 0,
    descending: true,
    cell: (one) => one.usage?.Usage.Allocs ?? 0,
  },
  ...usageColumns<Row>((one) => one.usage?.Usage ?? null),
  {
    id: 'scheduler',
    title: 'Placement',
    width: '84px',
    cell: (one) => one.SchedulerConfiguration?.SchedulerAlgorithm || <span class="dim">cluster default</span>,
    wideOnly: true,
  },
  {
    id: 'description',
    title: 'Description',
    width: '15%',
    cell: (one) => <span title={one.Description}>{one.Description}</span>,
    wideOnly: true,
  },
];

function useUsage(): NodeUsageSums | undefined {
  const path = usePermissions().canRead('node:read') ? '/v1/nodes/usage' : '';
  return useRead<NodeUsageSums>(path, { by: 'pool' }, { topics: ['Node', 'Allocation'] }).data;
}

export default function PoolsPage({ place }: { place: Place }) {
  const { missingCapability } = usePermissions();
  const { data, error } = useRead<NodePool[]>('/v1/node/pools', {}, { topics: ['NodePool'] });
  const usage = useUsage();
  const rows = (data ?? []).map(
    (one): Row => ({
      ...one,
      usage: one.Name === 'all' ? usage?.All : usage?.Groups?.find((group) => group.Name === one.Name),
    }),
  );
  if (place.item === 'new') {
    return (
      <Page title="New node pool">
        <Edit pool={undefined} done={() => go('/ui/pools')} />
      </Page>
    );
  }
  if (place.id) {
    const pool = rows.find((one) => one.Name === place.id);
    if (pool) {
      return <Pool pool={pool} />;
    }
    return (
      <Page title={place.id}>
        {data ? (
          <Empty title={`There is no node pool ${place.id}`}>
            <a href={href('/ui/pools')}>Pools</a>
          </Empty>
        ) : (
          <Problem error={error} what="node pools" />
        )}
      </Page>
    );
  }
  return (
    <Page
      title="Node pools"
      actions={
        <Action kind="main" icon="plus" denied={missingCapability('management')} href={href('/ui/pools/new')}>
          New pool
        </Action>
      }
    >
      {data?.length === 0 ? (
        <MissingCapability capability="read on node pools" what="node pools" />
      ) : data ? (
        <Table
          name="node-pools"
          label="Node pools"
          columns={COLUMNS}
          rows={rows}
          keyOf={(one) => one.Name}
          linkOf={(one) => to.pool(one.Name)}
          sort="name"
        />
      ) : (
        <Problem error={error} what="node pools" />
      )}
    </Page>
  );
}

const JOB_COLUMNS: Column<JobRow>[] = [
  {
    id: 'name',
    title: 'Job',
    width: '24%',
    sort: ({ job }) => job.Name,
    cell: ({ job }) => <a href={href(to.job(job.ID, job.Namespace))}>{job.Name}</a>,
  },
  { id: 'status', title: 'Status', cell: ({ status }) => <StatusText status={status} /> },
  { id: 'type', title: 'Type', width: '90px', cell: ({ job }) => job.Type },
  {
    id: 'submitted',
    title: 'Submitted',
    width: '110px',
    align: 'right',
    cell: ({ job }) => <Time at={time(job.SubmitTime)} />,
  },
];

function Pool({ pool }: { pool: Row }) {
  const { missingCapability, canRead } = usePermissions();
  const part = `/v1/node/pool/${encodeURIComponent(pool.Name)}`;
  const nodes = useRead<NodeListStub[]>(
    canRead('node:read') ? '/v1/nodes' : '',
    {
      usage: true,
      filter: pool.Name === 'all' ? '' : `NodePool == ${JSON.stringify(pool.Name)}`,
      per_page: 2000,
    },
    { topics: ['Node', 'Allocation'] },
  );
  const jobs = useJobs('*', isFilter('NodePool', pool.Name));
  const editing = param('edit') !== '';
  const denied = BUILT_IN.has(pool.Name) ? 'permission to change a built-in pool' : missingCapability('management');
  const remove = () =>
    removeObject({
      name: pool.Name,
      effect: 'Only a pool without nodes and jobs can be deleted.',
      url: part,
      back: '/ui/pools',
    });
  const scheduler = pool.SchedulerConfiguration;
  return (
    <Page
      title={pool.Name}
      below={
        <>
          {pool.Description && <span>{pool.Description}</span>}
          <a href={href('/ui/pools')}>All pools</a>
        </>
      }
      actions={
        !editing && (
          <>
            <Action icon="edit" shortcut="e" denied={denied} onClick={() => setParams({ edit: 'yes' })}>
              Edit
            </Action>
            <Action kind="danger" denied={denied} onClick={() => remove()}>
              Delete
            </Action>
          </>
        )
      }
    >
      {editing ? (
        <Edit pool={pool} done={() => setParams({ edit: '' })} />
      ) : (
        <>
          <Section title="Nodes" aside={nodes.data && plural(nodes.response?.total ?? nodes.data.length, 'node')}>
            {missingCapability('node:read') ? (
              <MissingCapability capability="node:read" what="nodes" />
            ) : nodes.data?.length === 0 ? (
              <p class="dim">
                This pool has no nodes. To add one, configure its agent with{' '}
                <code>client.node_pool = "{pool.Name}"</code>.
              </p>
            ) : (
              <Table
                name="pool-nodes"
                label="Nodes"
                plain
                columns={NODE_COLUMNS.filter((one) => !one.extra && one.id !== 'pool')}
                rows={nodes.data ?? []}
                keyOf={(one) => one.ID}
                linkOf={(one) => to.node(one.ID)}
                sort="name"
              />
            )}
            <TruncationNote list={nodes} noun="node" which="first" only />
          </Section>
          <Section title="Jobs" aside={jobs.data && plural(jobs.total, 'job')}>
            {jobs.data?.length === 0 ? (
              <p class="dim">No jobs use this pool.</p>
            ) : (
              <Table
                name="pool-jobs"
                label="Jobs"
                plain
                columns={JOB_COLUMNS}
                rows={jobs.rows ?? []}
                keyOf={({ job }) => `${job.ID}@${job.Namespace}`}
                linkOf={({ job }) => to.job(job.ID, job.Namespace)}
                sort="name"
              />
            )}
            <TruncationNote list={jobs} noun="job" only />
          </Section>
          <Section title="Scheduling">
            <Pairs
              values={{
                Placement: ALGORITHMS.find(([name]) => name === (scheduler?.SchedulerAlgorithm ?? ''))?.[1] ?? '',
                'Memory oversubscription':
                  scheduler?.MemoryOversubscriptionEnabled == null
                    ? 'cluster default'
                    : scheduler.MemoryOversubscriptionEnabled
                      ? 'allowed'
                      : 'not allowed',
                ...pool.Meta,
              }}
            />
          </Section>
        </>
      )}
    </Page>
  );
}

const OVERSUBSCRIPTION: [string, string][] = [
  ['', 'cluster default'],
  ['true', 'allowed, up to memory_max'],
  ['false', 'not allowed'],
];

const Edit = ({ pool, done }: { pool: Row | undefined; done: () => void }) => (
  <ObjectForm
    noun="node pool"
    stored={pool as NodePool | undefined}
    reread={async () => (await api<NodePool>(`/v1/node/pool/${encodeURIComponent(pool?.Name ?? '')}`)).body}
    done={done}
    valuesOf={(one) => ({
      Name: one?.Name ?? '',
      Description: one?.Description ?? '',
      Placement: one?.SchedulerConfiguration?.SchedulerAlgorithm ?? '',
      'Memory oversubscription': `${one?.SchedulerConfiguration?.MemoryOversubscriptionEnabled ?? ''}`,
    })}
    request={({ Name, Description, Placement, 'Memory oversubscription': memory }, base) => {
      const own = {
        SchedulerAlgorithm: Placement,
        ...(memory && { MemoryOversubscriptionEnabled: memory === 'true' }),
      };
      return [
        '/v1/node/pools',
        { ...base, Name: Name.trim(), Description, SchedulerConfiguration: Placement || memory ? own : null },
      ];
    }}
  >
    {(field) => (
      <>
        {!pool && (
          <TextField
            {...field('Name')}
            required
            mono
            hint="Nodes and jobs select the pool by setting node_pool to this name."
          />
        )}
        <TextField {...field('Description')} />
        <ChoiceField {...field('Placement')} options={ALGORITHMS} />
        <ChoiceField {...field('Memory oversubscription')} options={OVERSUBSCRIPTION} />
      </>
    )}
  </ObjectForm>
);
