// Lists the GPUs with their holders, the ends of their time limits, and their load.
import { Fragment } from 'preact';
import { useRead } from '../../data/read';
import { bytes, duration, plural, time } from '../../logic/format';
import { type Card, cardDeadline, cardName } from '../../logic/usage';
import { Section } from '../../parts/page';
import { StatusText, Time } from '../../parts/small';
import { type Column, Table } from '../../parts/table';
import { JobLink } from './job_link';
import { NodeLink } from './node_link';

const READ_MS = 10_000;
const ROWS_FIRST = 16;

const isHeld = (card: Card): boolean => !!card.Holders?.length || card.OtherHolders > 0;

function Holders({ card }: { card: Card }) {
  if (!isHeld(card)) {
    return <span class="dim">{card.IsAvailable ? 'free' : 'unavailable'}</span>;
  }
  const holders = card.Holders ?? [];
  return (
    <span>
      {holders.map(({ JobID, Namespace, SubmitterName }, at) => (
        <Fragment key={`${JobID}@${Namespace}`}>
          {at > 0 && ', '}
          <JobLink id={JobID} namespace={Namespace} />
          {SubmitterName && <span class="dim"> ({SubmitterName})</span>}
        </Fragment>
      ))}
      {card.OtherHolders > 0 && `${holders.length > 0 ? ', ' : ''}${plural(card.OtherHolders, 'other job')}`}
    </span>
  );
}

function Load({ card }: { card: Card }) {
  if (card.IdleSince > 0) {
    const reason = `for ${duration(Date.now() - time(card.IdleSince))}`;
    return <StatusText status={{ word: 'idle', tone: 'wait', reason }} />;
  }
  return card.LoadPercent < 0 ? <span class="dim">unknown</span> : <span class="number">{card.LoadPercent} %</span>;
}

const COLUMNS: Column<Card>[] = [
  {
    id: 'card',
    title: 'Card',
    cell: (one) => (
      <span title={one.ID}>
        {one.Name} <span class="mono dim">{cardName(one.ID)}</span>
      </span>
    ),
  },
  { id: 'node', title: 'Node', width: '14%', cell: (one) => <NodeLink id={one.NodeID} name={one.NodeName} /> },
  { id: 'holder', title: 'Holder', cell: (one) => <Holders card={one} /> },
  {
    id: 'limit',
    title: 'Time limit',
    width: '130px',
    cell: (one) => !!one.Holders?.length && <Time at={cardDeadline(one)} never="none" />,
  },
  { id: 'load', title: 'Load', width: '170px', cell: (one) => <Load card={one} /> },
  {
    id: 'memory',
    title: 'Memory',
    width: '140px',
    wideOnly: true,
    cell: (one) => one.MemoryBytes >= 0 && `${bytes(one.MemoryBytes)} of ${bytes(one.MemoryTotalBytes)}`,
  },
];

/** Shows the cards of one node, or of all. It shows nothing if there are none. */
export default function Gpus({ node }: { node?: string }) {
  const { data: cards } = useRead<Card[]>('/v1/usage/gpus', { namespace: '*', node }, { every: READ_MS, reset: true });
  if (!cards?.length) {
    return null;
  }
  const idle = cards.filter((one) => one.IdleSince > 0).length;
  const held = `${cards.filter(isHeld).length} of ${cards.length} held`;
  return (
    <Section title="GPUs" aside={idle > 0 ? `${held}, ${idle} idle for over an hour` : held}>
      <Table
        name="gpus"
        label="GPUs"
        plain
        columns={COLUMNS.filter((one) => !node || one.id !== 'node')}
        rows={cards}
        keyOf={(one) => `${one.NodeID}/${one.Name}/${one.ID}`}
        limit={ROWS_FIRST}
      />
    </Section>
  );
}
