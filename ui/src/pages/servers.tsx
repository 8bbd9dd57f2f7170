// The servers, with their Raft roles, health and failure tolerance.
import { attempt } from '../data/actions';
import { open, write } from '../data/client';
import { usePermissions } from '../data/permissions';
import { leaderless, useRead } from '../data/read';
import type { OperatorHealthReply, ServerHealth, ServerMembersResponse } from '../data/types';
import { href } from '../location';
import { plural, time } from '../logic/format';
import type { Status } from '../logic/status';
import { ask } from '../parts/dialog';
import { Page, Problem, Section } from '../parts/page';
import { Pairs } from '../parts/pairs';
import { saveAs } from '../parts/save';
import { Action, Empty, StatusText, Time } from '../parts/small';
import { type Column, Table } from '../parts/table';
import { type Place, to } from '../router';
import { Monitor } from './shared/monitor';

function statusOf(one: ServerHealth): Status {
  if (one.Healthy && leaderless.value) {
    return { word: 'unknown', tone: 'off', reason: '' };
  }
  return one.Healthy
    ? { word: one.Leader ? 'leader' : 'follower', tone: 'good', reason: '' }
    : {
        word: 'unhealthy',
        tone: 'bad',
        reason: one.SerfStatus === 'alive' ? 'lagging behind the leader' : 'not responding',
      };
}

/** A server's `Version` is that of Nomad's API. The member's tag has the program's own. */
function OwnVersion({ server }: { server: ServerHealth }) {
  const { canRead } = usePermissions();
  const { data } = useRead<ServerMembersResponse>(canRead('node:read') ? '/v1/agent/members' : '', {});
  return <>{data?.Members?.find((one) => one.Name === server.Name)?.Tags?.nomad_lite}</>;
}

const COLUMNS: Column<ServerHealth>[] = [
  {
    id: 'name',
    title: 'Name',
    width: '22%',
    sort: (one) => one.Name,
    cell: (one) => <a href={href(to.server(one.Name))}>{one.Name}</a>,
  },
  {
    id: 'status',
    title: 'Status',
    sort: (one) => Number(one.Healthy),
    cell: (one) => <StatusText status={statusOf(one)} />,
  },
  { id: 'vote', title: 'Voter', width: '60px', cell: (one) => (one.Voter ? 'yes' : 'no') },
  { id: 'address', title: 'Address', width: '176px', cell: (one) => <code>{one.Address}</code> },
  {
    id: 'contact',
    title: 'Last contact',
    width: '100px',
    cell: (one) => (one.Leader || leaderless.value ? '' : one.LastContact),
  },
  { id: 'version', title: 'Version', width: '76px', cell: (one) => <OwnVersion server={one} /> },
  {
    id: 'stable',
    title: 'Stable since',
    width: '110px',
    align: 'right',
    cell: (one) => <Time at={time(one.StableSince)} />,
  },
];

export default function ServersPage({ place }: { place: Place }) {
  if (place.tab === 'monitor') {
    return (
      <Page title={`Log of ${place.id}`} below={<a href={href(to.server(place.id))}>{place.id}</a>}>
        <Monitor of="server_id" id={place.id} />
      </Page>
    );
  }
  return place.id ? <Server name={place.id} /> : <Servers />;
}

const useHealth = () => useRead<OperatorHealthReply>('/v1/operator/autopilot/health', {}, { every: 5000 });

const saveSnapshot = (): Promise<boolean> =>
  attempt('Saving a snapshot', 'The snapshot was saved. Use `operator snapshot restore` to restore it.', async () => {
    const response = await open('/v1/operator/snapshot');
    const day = new Date().toISOString().slice(0, 16).replace(':', '');
    saveAs(`nomad-lite-${day}.snap`, await response.blob());
  });

function Servers() {
  const { missingCapability } = usePermissions();
  const { data, error } = useHealth();
  return (
    <Page
      title="Servers"
      below={
        data && (
          <span>
            {leaderless.value
              ? 'A leader will be elected when a majority of the voting servers can reach each other'
              : data.FailureTolerance > 0
                ? `The cluster tolerates the failure of ${plural(data.FailureTolerance, 'server')}`
                : 'If a voting server fails, writes are unavailable until it recovers'}
          </span>
        )
      }
      actions={
        <Action icon="download" denied={missingCapability('management')} onClick={() => saveSnapshot()}>
          Save a snapshot
        </Action>
      }
    >
      {data ? (
        <Table
          name="servers"
          label="Servers"
          columns={COLUMNS}
          rows={data.Servers ?? []}
          keyOf={(one) => one.ID}
          linkOf={(one) => to.server(one.Name)}
          sort="name"
        />
      ) : (
        <Problem error={error} what="the servers" />
      )}
    </Page>
  );
}

async function lead(server: ServerHealth): Promise<void> {
  const reply = await ask({
    title: `Transfer leadership to ${server.Name}?`,
    effect: 'Writes pause for less than a second. Running allocations are not affected.',
    action: 'Transfer',
  });
  if (reply) {
    await attempt('Transferring leadership', `${server.Name} is now the leader`, () =>
      write('/v1/operator/raft/transfer-leadership', { query: { id: server.ID } }),
    );
  }
}

function Server({ name }: { name: string }) {
  const { missingCapability } = usePermissions();
  const { data, error } = useHealth();
  const members = useRead<ServerMembersResponse>('/v1/agent/members', {});
  // The CLI's links may omit the region from the name.
  const server = data?.Servers?.find((one) => one.Name === name || one.Name.replace(/\.[^.]*$/, '') === name);
  if (!server) {
    return (
      <Page title={name}>
        {data ? (
          <Empty title={`There is no server ${name}`}>
            <a href={href('/ui/servers')}>Servers</a>
          </Empty>
        ) : (
          <Problem error={error} what="the servers" />
        )}
      </Page>
    );
  }
  const tags = members.data?.Members?.find((one) => one.Name === server.Name)?.Tags ?? {};
  return (
    <Page
      title={server.Name}
      below={
        <>
          <StatusText status={statusOf(server)} />
          <code>{server.Address}</code>
          {time(server.StableSince) > 0 && (
            <span>
              stable since <Time at={time(server.StableSince)} />
            </span>
          )}
          <a href={href('/ui/servers')}>All servers</a>
        </>
      }
      actions={
        <>
          <Action
            icon="logs"
            shortcut="l"
            denied={missingCapability('agent:read')}
            href={href(to.server(server.Name, 'monitor'))}
          >
            Agent log
          </Action>
          {!server.Leader && server.Voter && (
            <Action denied={missingCapability('operator:write')} onClick={() => lead(server)}>
              Make leader
            </Action>
          )}
        </>
      }
    >
      <Section title="Raft">
        <Pairs
          values={{
            Voter: server.Voter ? 'yes' : 'no',
            'Last contact with the leader': server.Leader
              ? 'this server is the leader'
              : leaderless.value
                ? 'no leader'
                : server.LastContact,
            'Last term': server.LastTerm,
            'Last index': server.LastIndex,
          }}
        />
      </Section>
      {Object.keys(tags).length > 0 && (
        <Section title="Tags">
          <Pairs values={tags} />
        </Section>
      )}
    </Page>
  );
}
