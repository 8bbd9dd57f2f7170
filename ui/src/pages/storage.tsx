// Volumes, their allocations, and CSI plugins.
import type { ComponentChildren } from 'preact';
import { attempt } from '../data/actions';
import { write } from '../data/client';
import { usePermissions } from '../data/permissions';
import { useRead } from '../data/read';
import type {
  Allocation,
  AllocListStub,
  CSIPlugin,
  CSIPluginListStub,
  CSIVolListStub,
  CSIVolume,
  HostVolume,
  HostVolumeStub,
  JobListStub,
  NodeListStub,
} from '../data/types';
import { go, href, namespace, param } from '../location';
import { bytes, short, time } from '../logic/format';
import type { Status } from '../logic/status';
import { ask } from '../parts/dialog';
import { lazyPart } from '../parts/lazy';
import { Page, Problem, Section } from '../parts/page';
import { Pairs } from '../parts/pairs';
import { Action, Empty, Id, StatusText, Time } from '../parts/small';
import { type Column, Table } from '../parts/table';
import { Tabs } from '../parts/tabs';
import { type Place, to } from '../router';
import { allocationColumns } from './job/allocation_rows';
import { Filter, filterRows, TruncationNote } from './shared/filter';
import { NodeName } from './shared/node_name';
import { Backups } from './storage/backups';
import { type Claim, Claims } from './storage/claims';

const OutputStore = lazyPart(() => import('./storage/outputs'));

const VOLUMES_MAX = 2000;
const VOLUME_MS = 5000;

interface VolumeRow {
  id: string;
  name: string;
  namespace: string;
  kind: 'csi' | 'dynamic';
  status: Status;
  plugin: string;
  /** The size in bytes, or 0 if the plugin does not report it. */
  size: number;
  where: ComponentChildren;
  place: string;
  created: number;
}

function csiStatus(one: CSIVolListStub | CSIVolume): Status {
  if (!one.Schedulable) {
    return { word: 'unschedulable', tone: 'bad', reason: `plugin ${one.PluginID} is not healthy` };
  }
  const reading = 'CurrentReaders' in one ? one.CurrentReaders : Object.keys(one.ReadAllocs ?? {}).length;
  const writing = 'CurrentWriters' in one ? one.CurrentWriters : Object.keys(one.WriteAllocs ?? {}).length;
  return reading + writing > 0
    ? { word: 'in use', tone: 'good', reason: writing ? `${writing} writing` : `${reading} reading` }
    : { word: 'free', tone: 'off', reason: '' };
}

/** A volume keeps its state while its node is down. */
const hostStatus = (one: HostVolumeStub | HostVolume, nodes: NodeListStub[] | undefined): Status => {
  const node = nodes?.find(({ ID }) => ID === one.NodeID)?.Status ?? 'ready';
  if (node !== 'ready' || one.State === 'unavailable') {
    return { word: 'unavailable', tone: 'bad', reason: `its node is ${node === 'ready' ? 'down' : node}` };
  }
  return { word: one.State || 'pending', tone: one.State === 'ready' ? 'good' : 'busy', reason: '' };
};

const useNodes = () =>
  useRead<NodeListStub[]>(usePermissions().canRead('node:read') ? '/v1/nodes' : '', {}, { topics: ['Node'] }).data;

const COLUMNS: Column<VolumeRow>[] = [
  {
    id: 'name',
    title: 'Name',
    width: '22%',
    sort: (one) => one.name,
    cell: (one) => <a href={href(to.volume(one.kind, one.id, one.namespace))}>{one.name}</a>,
  },
  {
    id: 'status',
    title: 'Status',
    width: '22%',
    sort: (one) => one.status.word,
    cell: (one) => <StatusText status={one.status} />,
  },
  {
    id: 'kind',
    title: 'Kind',
    width: '70px',
    sort: (one) => one.kind,
    cell: (one) => (one.kind === 'csi' ? 'CSI' : 'host'),
  },
  { id: 'plugin', title: 'Plugin', sort: (one) => one.plugin, cell: (one) => one.plugin },
  { id: 'where', title: 'Location', sort: (one) => one.place, cell: (one) => one.where },
  {
    id: 'size',
    title: 'Size',
    width: '80px',
    sort: (one) => one.size,
    descending: true,
    cell: (one) => (one.size ? bytes(one.size) : ''),
  },
  { id: 'namespace', title: 'Namespace', sort: (one) => one.namespace, cell: (one) => one.namespace, extra: true },
  {
    id: 'created',
    title: 'Created',
    width: '100px',
    align: 'right',
    sort: (one) => one.created,
    descending: true,
    cell: (one) => <Time at={one.created} />,
  },
];

function Areas({ tab }: { tab: string }) {
  return (
    <Tabs
      label="Storage"
      tabs={[
        { text: 'Volumes', href: href('/ui/storage/volumes'), current: tab === 'volumes' },
        { text: 'Plugins', href: href('/ui/storage/plugins'), current: tab === 'plugins' },
        { text: 'Workflow outputs', href: href('/ui/storage/outputs'), current: tab === 'outputs' },
      ]}
    />
  );
}

export default function StoragePage({ place }: { place: Place }) {
  if (place.tab === 'plugins') {
    return place.id ? <Plugin id={place.id} /> : <Plugins />;
  }
  if (place.tab === 'outputs') {
    return (
      <Page title="Storage">
        <Areas tab="outputs" />
        <OutputStore />
      </Page>
    );
  }
  if (place.id) {
    const own = place.namespace ?? (param('namespace') || 'default');
    return place.item === 'dynamic' ? (
      <HostVolumePage id={place.id} namespace={own} />
    ) : (
      <CsiVolumePage id={place.id} namespace={own} />
    );
  }
  return <Volumes />;
}

function Volumes() {
  const query = { namespace: namespace.value, per_page: VOLUMES_MAX };
  const csi = useRead<CSIVolListStub[]>('/v1/volumes', { ...query, type: 'csi' }, { every: VOLUME_MS });
  const host = useRead<HostVolumeStub[]>('/v1/volumes', { ...query, type: 'host' }, { every: VOLUME_MS });
  const nodes = useNodes();
  const nameOf = (id: string) => nodes?.find((one) => one.ID === id)?.Name ?? short(id);
  const rows: VolumeRow[] = [
    ...(csi.data ?? []).map((one): VolumeRow => {
      const segments = (one.Topologies ?? []).flatMap((topology) => Object.values(topology.Segments ?? {}));
      const where = segments.join(', ');
      return {
        id: one.ID,
        name: one.Name || one.ID,
        namespace: one.Namespace,
        kind: 'csi',
        status: csiStatus(one),
        plugin: one.PluginID,
        size: 0,
        where,
        place: where,
        created: time(one.CreateTime),
      };
    }),
    ...(host.data ?? []).map(
      (one): VolumeRow => ({
        id: one.ID,
        name: one.Name,
        namespace: one.Namespace,
        kind: 'dynamic',
        status: hostStatus(one, nodes),
        plugin: one.PluginID,
        size: one.CapacityBytes,
        where: <a href={href(to.node(one.NodeID))}>{nameOf(one.NodeID)}</a>,
        place: nameOf(one.NodeID),
        created: time(one.CreateTime),
      }),
    ),
  ];
  const shown = filterRows(rows, (one) => [one.name, one.id, one.kind, one.plugin, one.status.word, one.place]);
  return (
    <Page title="Storage">
      <Areas tab="volumes" />
      {!csi.data || !host.data ? (
        <Problem error={csi.error ?? host.error} what="volumes" />
      ) : rows.length === 0 ? (
        <Empty title="No volumes yet">
          <p>
            A volume stores files that outlive allocations. The simplest kind is a directory on a node, which you can
            create with this command:
          </p>
          <pre class="source">{EXAMPLE}</pre>
        </Empty>
      ) : (
        <>
          <Table
            name="volumes"
            label="Volumes"
            columns={COLUMNS}
            rows={shown}
            keyOf={(one) => `${one.kind}/${one.namespace}/${one.id}`}
            linkOf={(one) => to.volume(one.kind, one.id, one.namespace)}
            sort="name"
            tools={<Filter noun="volume" placeholder="Name, plugin, node" shown={shown.length} all={rows.length} />}
          />
          <TruncationNote list={csi} noun="CSI volume" which="first" only />
          <TruncationNote list={host} noun="host volume" which="first" only />
        </>
      )}
    </Page>
  );
}

const EXAMPLE = `nomad-lite volume create - <<END
name      = "shop-data"
type      = "host"
plugin_id = "mkdir"
capability {
  access_mode     = "single-node-writer"
  attachment_mode = "file-system"
}
END`;

async function removeVolume(url: string, name: string, id: string, namespace: string): Promise<void> {
  const reply = await ask({
    title: `Delete ${name}?`,
    effect: 'Deletes the volume with all files in it. This cannot be undone.',
    action: 'Delete',
    danger: true,
    typed: name,
  });
  if (
    reply &&
    (await attempt(`Deleting ${name}`, `${name} was deleted`, () =>
      write(`${url}/${encodeURIComponent(id)}/delete`, { method: 'DELETE', query: { namespace } }),
    ))
  ) {
    go('/ui/storage/volumes');
  }
}

function Users({
  allocations,
  volume,
  namespace: own = '',
}: {
  allocations: AllocListStub[];
  volume?: string;
  namespace?: string;
}) {
  // A source with `per_alloc` lacks the volume's index.
  const source = JSON.stringify(volume?.replace(/\[\d+\]$/, ''));
  const { data: jobs = [] } = useRead<JobListStub[]>(
    usePermissions().canRead('list-jobs', own) && volume ? '/v1/jobs' : '',
    {
      namespace: own,
      filter: `Status != "dead" and (any TaskGroups as g { any g.Volumes as _, v { v.Source == ${source} } })`,
    },
    { topics: ['Job'] },
  );
  const others = jobs.filter((job) => !allocations.some((one) => one.JobID === job.ID));
  return (
    <Section title="Used by">
      {others.map((job) => (
        <p key={job.ID}>
          The job <a href={href(to.job(job.ID, own))}>{job.ID}</a> needs this volume, but has no allocation that uses it
          now.
        </p>
      ))}
      {allocations.length === 0 ? (
        others.length === 0 && <p class="dim">No allocations are using this volume.</p>
      ) : (
        <Table
          name="volume-users"
          label="Allocations"
          plain
          columns={[
            {
              id: 'job',
              title: 'Job',
              width: '22%',
              cell: (one) => <a href={href(to.job(one.JobID, one.Namespace))}>{one.JobID}</a>,
            },
            ...allocationColumns(false),
          ]}
          rows={allocations}
          keyOf={(one) => one.ID}
          linkOf={(one) => to.allocation(one.ID)}
        />
      )}
    </Section>
  );
}

/** A placeholder for a missing or unreadable volume. */
function Missing({ id, error }: { id: string; error: Parameters<typeof Problem>[0]['error'] }) {
  return (
    <Page title={id}>
      {error?.status === 404 ? (
        <Empty title={`There is no volume ${id}`}>
          <a href={href('/ui/storage/volumes')}>Volumes</a>
        </Empty>
      ) : (
        <Problem error={error} what="this volume" />
      )}
    </Page>
  );
}

function HostVolumePage({ id, namespace: own }: { id: string; namespace: string }) {
  const { missingCapability } = usePermissions();
  const { data, error } = useRead<HostVolume>(
    `/v1/volume/host/${encodeURIComponent(id)}`,
    { namespace: own },
    { every: VOLUME_MS },
  );
  const nodes = useNodes();
  if (!data) {
    return <Missing id={id} error={error} />;
  }
  const capability = data.RequestedCapabilities?.map((one) => `${one.AccessMode}, ${one.AttachmentMode}`).join('; ');
  return (
    <Page
      title={data.Name}
      below={
        <>
          <StatusText status={hostStatus(data, nodes)} />
          <span>
            node{' '}
            <a href={href(to.node(data.NodeID))}>
              <NodeName id={data.NodeID} />
            </a>
          </span>
          <a href={href('/ui/storage/volumes')}>All volumes</a>
          <Id id={data.ID} />
        </>
      }
      actions={
        <Action
          kind="danger"
          denied={missingCapability('host-volume-delete', own)}
          onClick={() => removeVolume('/v1/volume/host', data.Name, data.ID, own)}
        >
          Delete
        </Action>
      }
    >
      <Users allocations={data.Allocations ?? []} volume={data.Name} namespace={own} />
      <Backups name={data.Name} namespace={own} node={data.NodeID} />
      <Section title="Properties">
        <Pairs
          values={{
            Plugin: data.PluginID || 'none (an existing directory was registered)',
            Path: <code>{data.HostPath}</code>,
            Size: data.CapacityBytes ? bytes(data.CapacityBytes) : 'unlimited',
            Access: capability ?? '',
            Pool: data.NodePool,
            Created: <Time at={time(data.CreateTime)} />,
            ...data.Parameters,
          }}
        />
      </Section>
    </Page>
  );
}

function CsiVolumePage({ id, namespace: own }: { id: string; namespace: string }) {
  const { missingCapability } = usePermissions();
  const { data, error } = useRead<CSIVolume & { Allocations: AllocListStub[] | null; Claims?: Claim[] | null }>(
    `/v1/volume/csi/${encodeURIComponent(id)}`,
    { namespace: own },
    { every: VOLUME_MS },
  );
  if (!data) {
    return <Missing id={id} error={error} />;
  }
  const users: (Allocation | AllocListStub)[] = [
    ...(data.Allocations ?? []),
    ...(data.Allocations ? [] : Object.values({ ...data.ReadAllocs, ...data.WriteAllocs }).filter(Boolean)),
  ];
  return (
    <Page
      title={data.Name || data.ID}
      below={
        <>
          <StatusText status={csiStatus(data)} />
          <span>
            plugin <a href={href(to.plugin(data.PluginID))}>{data.PluginID}</a>
          </span>
          <a href={href('/ui/storage/volumes')}>All volumes</a>
        </>
      }
      actions={
        <Action
          kind="danger"
          denied={missingCapability('csi-write-volume', own)}
          onClick={() => removeVolume('/v1/volume/csi', data.Name || data.ID, data.ID, own)}
        >
          Delete
        </Action>
      }
    >
      {data.Claims?.length ? (
        <Claims claims={data.Claims} namespace={own} />
      ) : (
        <Users allocations={users as AllocListStub[]} volume={data.ID} namespace={own} />
      )}
      <Backups name={data.ID} namespace={own} />
      <Section title="Properties">
        <Pairs
          values={{
            'External ID': <code>{data.ExternalID}</code>,
            Provider: `${data.Provider} ${data.ProviderVersion}`,
            Size: data.Capacity ? bytes(data.Capacity) : 'unknown',
            Access: [data.AccessMode, data.AttachmentMode].filter(Boolean).join(', ') || 'set by the first claim',
            ...data.Parameters,
          }}
        />
      </Section>
    </Page>
  );
}

const pluginStatus = (one: CSIPluginListStub | CSIPlugin): Status => {
  const short = one.NodesHealthy < one.NodesExpected || one.ControllersHealthy < one.ControllersExpected;
  return one.NodesHealthy === 0
    ? { word: 'unhealthy', tone: 'bad', reason: 'no node has a healthy instance' }
    : short
      ? { word: 'degraded', tone: 'wait', reason: 'some instances are unhealthy' }
      : { word: 'healthy', tone: 'good', reason: '' };
};

const PLUGIN_COLUMNS: Column<CSIPluginListStub>[] = [
  {
    id: 'id',
    title: 'Plugin',
    width: '26%',
    sort: (one) => one.ID,
    cell: (one) => <a href={href(to.plugin(one.ID))}>{one.ID}</a>,
  },
  { id: 'status', title: 'Status', width: '30%', cell: (one) => <StatusText status={pluginStatus(one)} /> },
  {
    id: 'controllers',
    title: 'Controllers',
    cell: (one) => (one.ControllerRequired ? `${one.ControllersHealthy} of ${one.ControllersExpected}` : 'not needed'),
  },
  { id: 'nodes', title: 'Nodes', cell: (one) => `${one.NodesHealthy} of ${one.NodesExpected}` },
  { id: 'provider', title: 'Provider', cell: (one) => one.Provider },
];

function Plugins() {
  const { data, error } = useRead<CSIPluginListStub[]>('/v1/plugins', { type: 'csi' }, { every: VOLUME_MS });
  return (
    <Page title="Storage">
      <Areas tab="plugins" />
      {!data ? (
        <Problem error={error} what="plugins" />
      ) : data.length === 0 ? (
        <Empty title="No CSI plugins are running">
          <p>
            A plugin is a job with a <code>csi_plugin</code> block that provides volumes from a storage system. Host
            volumes do not need one.
          </p>
        </Empty>
      ) : (
        <Table
          name="plugins"
          label="Plugins"
          columns={PLUGIN_COLUMNS}
          rows={data}
          keyOf={(one) => one.ID}
          linkOf={(one) => to.plugin(one.ID)}
          sort="id"
        />
      )}
    </Page>
  );
}

function Plugin({ id }: { id: string }) {
  const { data, error } = useRead<CSIPlugin>(`/v1/plugin/csi/${encodeURIComponent(id)}`, {}, { every: VOLUME_MS });
  if (!data) {
    return (
      <Page title={id}>
        {error?.status === 404 ? (
          <Empty title={`There is no plugin ${id}`}>
            <a href={href('/ui/storage/plugins')}>Plugins</a>
          </Empty>
        ) : (
          <Problem error={error} what="this plugin" />
        )}
      </Page>
    );
  }
  return (
    <Page
      title={data.ID}
      below={
        <>
          <StatusText status={pluginStatus(data)} />
          <span>
            {data.Provider} {data.Version}
          </span>
          <a href={href('/ui/storage/plugins')}>All plugins</a>
        </>
      }
    >
      <Users allocations={data.Allocations ?? []} />
    </Page>
  );
}
