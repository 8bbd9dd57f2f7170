// Notification receivers and their delivery status.
import { write } from '../data/client';
import { usePermissions } from '../data/permissions';
import { useRead } from '../data/read';
import { time } from '../logic/format';
import type { Status } from '../logic/status';
import { notify } from '../parts/notice';
import { Page, Problem } from '../parts/page';
import { Action, Empty, StatusText, Time } from '../parts/small';
import { type Column, Table } from '../parts/table';

/** An entry in the response of `operator/notifications`. */
interface Receiver {
  Name: string;
  Type: string;
  Kinds: string[] | null;
  Namespaces: string[] | null;
  Jobs: string[] | null;
  Sent: number;
  LastSent: string;
  Waiting: number;
  Dropped: number;
  Problem: string;
}

const READ_MS = 15_000;

function statusOf(one: Receiver): Status {
  if (one.Problem) return { word: 'unreachable', tone: 'bad', reason: one.Problem };
  return one.Waiting > 0
    ? { word: 'sending', tone: 'busy', reason: `${one.Waiting} queued` }
    : { word: 'ready', tone: 'good', reason: one.Dropped ? `${one.Dropped} dropped` : '' };
}

const some = (values: string[] | null, all: string): string => (values?.length ? values.join(', ') : all);

const COLUMNS: Column<Receiver>[] = [
  { id: 'name', title: 'Receiver', width: '14%', sort: (one) => one.Name, cell: (one) => one.Name },
  { id: 'status', title: 'Status', width: '42%', cell: (one) => <StatusText status={statusOf(one)} /> },
  { id: 'type', title: 'Type', width: '90px', cell: (one) => one.Type },
  {
    id: 'what',
    title: 'Events',
    cell: (one) =>
      [some(one.Kinds, 'everything'), one.Jobs?.length ? `jobs ${one.Jobs.join(', ')}` : '']
        .concat(one.Namespaces?.length ? `in ${one.Namespaces.join(', ')}` : '')
        .filter(Boolean)
        .join('; '),
  },
  {
    id: 'sent',
    title: 'Messages',
    width: '90px',
    sort: (one) => one.Sent,
    descending: true,
    cell: (one) => one.Sent,
    wideOnly: true,
  },
  {
    id: 'last',
    title: 'Last sent',
    width: '110px',
    align: 'right',
    cell: (one) => <Time at={time(one.LastSent)} never="never" />,
  },
];

async function test(): Promise<void> {
  const updateNotice = notify({ tone: 'busy', text: 'Sending a message to each receiver' });
  try {
    const { body } = await write<{ Name: string; Sent: boolean; Problem: string }[]>('/v1/operator/notifications/test');
    const failed = body.filter((one) => !one.Sent);
    updateNotice(
      failed.length
        ? { tone: 'bad', text: failed.map((one) => `${one.Name}: ${one.Problem}`).join('; ') }
        : { tone: 'good', text: `${body.map((one) => one.Name).join(', ')}: the message was delivered` },
    );
  } catch (error) {
    updateNotice({ tone: 'bad', text: (error as Error).message });
  }
}

const EXAMPLE = `notify "ops" {
  type = "webhook"
  url  = "https://chat.example.com/hooks/ops"
}`;

export default function NotificationsPage() {
  const { missingCapability } = usePermissions();
  const { data, error } = useRead<Receiver[]>('/v1/operator/notifications', {}, { every: READ_MS });
  // Without receivers, the servers return an error that mentions the notify block.
  const receivers = data ?? (error?.message.includes('notify') ? [] : undefined);
  return (
    <Page
      title="Notifications"
      below="Receivers are notified when jobs, deployments or nodes fail"
      actions={
        !!receivers?.length && (
          <Action denied={missingCapability('operator:write')} onClick={() => test()}>
            Send a test
          </Action>
        )
      }
    >
      {!receivers ? (
        <Problem error={error} what="notification receivers" />
      ) : receivers.length === 0 ? (
        <Empty title="No notification receivers are configured">
          <p>
            To be notified of failures by webhook, email or command, add a block like this to every server's
            configuration:
          </p>
          <pre class="source">{EXAMPLE}</pre>
        </Empty>
      ) : (
        <Table
          name="receivers"
          label="Receivers"
          columns={COLUMNS}
          rows={receivers}
          keyOf={(one) => one.Name}
          sort="name"
        />
      )}
    </Page>
  );
}
