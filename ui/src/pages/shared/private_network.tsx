// The private network's problems, with a summary of all nodes or the links of one node.
import { useRead } from '../../data/read';
import { plural } from '../../logic/format';
import type { Tone } from '../../logic/status';
import { CountBar } from '../../parts/bar';
import { StatusIcon } from '../../parts/icon';
import { Section } from '../../parts/page';
import { StatusText } from '../../parts/small';
import { type Column, Table } from '../../parts/table';
import { NodeLink } from './node_link';

interface Link {
  /** The name of the node at the other end. */
  Node: string;
  State: string;
}

interface NetworkNode {
  ID: string;
  Name: string;
  Status: string;
  Subnets: string[];
  Endpoint: string;
  /** The number of links in each state. It is absent if the node's network is not working. */
  LinkCounts?: Record<string, number>;
  /** Present only for the node that the request names. */
  Links?: Link[];
}

/** The response of `/v1/network`. */
interface Network {
  Enabled: boolean;
  Range?: string;
  Relay?: string;
  Nodes?: NetworkNode[];
  Problems?: string[];
}

/** Link states have no events, so the page polls. */
const POLL_MS = 10_000;
const PROBLEMS_MAX = 10;
const ROWS_FIRST = 20;

/** The states of nodes and links, worst first. */
const TONES: Record<string, Tone> = {
  failed: 'bad',
  broken: 'bad',
  down: 'bad',
  starting: 'busy',
  connecting: 'busy',
  relayed: 'wait',
  ready: 'good',
  direct: 'good',
  disabled: 'off',
};
const toneOf = (state: string): Tone => TONES[state] ?? 'off';
const rankOf = (state: string): number => Object.keys(TONES).indexOf(state);

const NODE_COLUMNS: Column<NetworkNode>[] = [
  { id: 'node', title: 'Node', sort: (one) => one.Name, cell: (one) => <NodeLink id={one.ID} name={one.Name} /> },
  {
    id: 'status',
    title: 'Status',
    sort: (one) => rankOf(one.LinkCounts?.broken ? 'broken' : one.Status),
    cell: (one) => <StatusText status={{ word: one.Status, tone: toneOf(one.Status), reason: '' }} />,
  },
  {
    id: 'links',
    title: 'Links',
    width: '32%',
    cell: (one) => (
      <CountBar
        shares={Object.entries(one.LinkCounts ?? {}).map(([name, count]) => ({ name, count, tone: toneOf(name) }))}
      />
    ),
  },
  { id: 'subnets', title: 'Subnets', cell: (one) => one.Subnets.join(', ') },
  { id: 'endpoint', title: 'Endpoint', cell: (one) => one.Endpoint },
];

function Links({ links, relay }: { links: Link[]; relay: string }) {
  // Node names need not be unique, so rows are identified by position.
  const rows = links.map((link, index) => ({ ...link, key: String(index) }));
  const columns: Column<(typeof rows)[number]>[] = [
    { id: 'node', title: 'Link to', sort: (one) => one.Node, cell: (one) => one.Node },
    {
      id: 'state',
      title: 'State',
      sort: (one) => rankOf(one.State),
      cell: ({ State }) => (
        <StatusText
          status={{ word: State, tone: toneOf(State), reason: State === 'relayed' && relay ? `through ${relay}` : '' }}
        />
      ),
    },
  ];
  return (
    <Table
      name="network-links"
      label="Network links"
      plain
      columns={columns}
      rows={rows}
      keyOf={(one) => one.key}
      sort="state"
      limit={ROWS_FIRST}
    />
  );
}

/** Renders nothing if the network is disabled. `node` is the ID of the node whose links are listed. */
export function PrivateNetwork({ node }: { node?: string }) {
  const { data } = useRead<Network>('/v1/network', { node }, { every: POLL_MS, reset: true });
  if (!data?.Enabled || !data.Nodes) {
    return null;
  }
  const nodes = data.Nodes.filter((one) => !node || one.ID === node);
  const links = nodes[0]?.Links ?? [];
  // A node's page also lists the problems of other nodes, because either end can break a link.
  const problems = [...new Set(data.Problems)];
  return (
    <Section title="Private network" aside={data.Range}>
      {problems.slice(0, PROBLEMS_MAX).map((problem) => (
        <p key={problem}>
          <StatusIcon tone="bad" /> {problem}
        </p>
      ))}
      {problems.length > PROBLEMS_MAX && (
        <p class="dim">
          Run <code>nomad-lite network status</code> to see {plural(problems.length - PROBLEMS_MAX, 'more problem')}.
        </p>
      )}
      <Table
        name="network-nodes"
        label="Network members"
        plain
        columns={NODE_COLUMNS}
        rows={nodes}
        keyOf={(one) => one.ID}
        sort="status"
        limit={ROWS_FIRST}
      />
      {links.length > 0 && <Links links={links} relay={data.Relay ?? ''} />}
    </Section>
  );
}
