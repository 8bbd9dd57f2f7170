// A volume's backup status and errors.
import { attempt } from '../../data/actions';
import { write } from '../../data/client';
import { usePermissions } from '../../data/permissions';
import { useRead } from '../../data/read';
import type { JobRun } from '../../data/types';
import { href } from '../../location';
import { bytes, time } from '../../logic/format';
import { describeCron } from '../../logic/runs/cron';
import { runStatus } from '../../logic/status';
import { StatusIcon } from '../../parts/icon';
import { Section } from '../../parts/page';
import { Pairs } from '../../parts/pairs';
import { Action, jobName, StatusText, Time } from '../../parts/small';
import { Table } from '../../parts/table';
import { to } from '../../router';

/** The response of `volume/backup/NAME`. */
interface BackupState {
  Schedule: string;
  TimeZone: string;
  NextBackupTime: number;
  LastBackupTime: number;
  LastVerifyTime: number;
  LastTestTime: number;
  RestorableTime: number;
  Archives: boolean;
  SizeBytes: number;
  Problem: string;
  Warning: string;
  RunningJobID: string;
  KeySaved: boolean;
  Backups: { ID: string; Time: number; Node: string; Consistency: string }[] | null;
}

const BACKUPS_MS = 5000;
const BACKUPS_FIRST = 10;

/** `name` is a host volume's name if `node` is set, and otherwise a CSI volume's ID. */
export function Backups({ name, namespace, node }: { name: string; namespace: string; node?: string }) {
  const url = `/v1/volume/backup/${encodeURIComponent(name)}`;
  const query = { namespace, type: node ? 'host' : 'csi', node_id: node };
  const { data, refresh } = useRead<BackupState>(url, query, { every: BACKUPS_MS });
  const { missingCapability, canRead } = usePermissions();
  const denied = missingCapability('submit-job', namespace);
  // The status describes the backups in the store, and not the jobs that tried to add one.
  const [last] =
    useRead<JobRun[]>(
      canRead('read-job', namespace) ? '/v1/jobs/runs' : '',
      {
        namespace,
        prefix: `backup.${query.type}.${name.replace(/[^\w.-]/g, (one) => `=${one.charCodeAt(0).toString(16).toUpperCase()}`)}@`,
        per_page: 1,
      },
      { topics: ['Job', 'Allocation'] },
    ).data ?? [];
  if (!data) {
    return null;
  }
  const begin = () =>
    attempt(`Starting a backup of ${name}`, `A backup of ${name} has started`, () =>
      write(url, { query, body: {} }),
    ).then(refresh);
  return (
    <Section
      title="Backups"
      aside={data.Schedule ? `${describeCron(data.Schedule)}, ${data.TimeZone || 'UTC'}` : 'no schedule of its own'}
      tools={
        data.RunningJobID ? (
          <a href={href(to.job(data.RunningJobID, namespace))}>Backup in progress</a>
        ) : (
          <Action denied={denied} onClick={() => begin()}>
            Back up now
          </Action>
        )
      }
    >
      {data.Problem && (
        <p>
          <StatusIcon tone="bad" /> {data.Problem}
        </p>
      )}
      {last?.Verdict?.Tone === 'bad' && (
        <p>
          <a href={href(to.job(last.ID, namespace))}>{jobName(last.ID)}</a> <StatusText status={runStatus(last)} />
        </p>
      )}
      {data.Warning && (
        <p>
          <StatusIcon tone="wait" /> The last backup is inconsistent: {data.Warning}.
        </p>
      )}
      <Pairs
        values={{
          'Restorable to': (
            <>
              <Time at={time(data.RestorableTime)} never="never" />
              {data.Archives && ', archived continuously'}
            </>
          ),
          'Last backup': (
            <>
              <Time at={time(data.LastBackupTime)} never="never" />
              {data.SizeBytes > 0 && `, ${bytes(data.SizeBytes)}`}
            </>
          ),
          'Last verified': <Time at={time(data.LastVerifyTime)} never="never" />,
          'Last tested': <Time at={time(data.LastTestTime)} never="never" />,
          ...(data.NextBackupTime > 0 && { 'Next backup': <Time at={time(data.NextBackupTime)} /> }),
        }}
      />
      {!!data.Backups?.length && (
        <Table
          name="backups"
          label="Backups"
          plain
          columns={[
            { id: 'id', title: 'Backup', cell: (one) => <code>{one.ID}</code> },
            { id: 'time', title: 'Taken', sort: (one) => one.Time, cell: (one) => <Time at={time(one.Time)} /> },
            { id: 'node', title: 'Node', cell: (one) => one.Node },
            { id: 'how', title: 'Consistency', cell: (one) => one.Consistency },
          ]}
          rows={data.Backups}
          keyOf={(one) => one.ID}
          sort="-time"
          limit={BACKUPS_FIRST}
        />
      )}
      {data.LastBackupTime > 0 && !data.KeySaved && (
        <p>
          <StatusIcon tone="wait" /> If you lose this cluster, you need the encryption key to restore its backups. Save
          a copy: <code>nomad-lite operator store key</code>
        </p>
      )}
    </Section>
  );
}
