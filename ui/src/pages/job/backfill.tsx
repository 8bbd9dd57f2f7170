// A dialog that launches the missed runs of a periodic job.
import { useEffect, useState } from 'preact/hooks';
import { write } from '../../data/client';
import type { Job } from '../../data/types';
import { exact, plural } from '../../logic/format';
import { Dialog } from '../../parts/dialog';
import { Form, TextField } from '../../parts/field';
import { notify } from '../../parts/notice';
import { Action } from '../../parts/small';
import './backfill.css';

interface BackfillResponse {
  Jobs: string[];
  /** The number of runs in the range that were already launched. */
  There: number;
}

const WEEK_MS = 7 * 86_400_000;
const PAUSE_MS = 300;
const SHOWN = 8;

const day = (at: number): string => new Date(at).toISOString().slice(0, 10);

/** Formats the scheduled time, which a child job's ID contains in Unix seconds. */
function launchTime(id: string): string {
  const at = Number(/\/periodic-(\d+)$/.exec(id)?.[1] ?? 0);
  return at ? exact(at * 1000, 'local') : id;
}

export default function Backfill({ job, close }: { job: Job; close: () => void }) {
  const [from, setFrom] = useState(day(Date.now() - WEEK_MS));
  const [to, setTo] = useState(day(Date.now()));
  const [parallel, setParallel] = useState('1');
  const [found, setFound] = useState<BackfillResponse | undefined>();
  const [error, setError] = useState('');
  const ask = (DryRun: boolean, signal?: AbortSignal) =>
    write<BackfillResponse>(`/v1/job/${encodeURIComponent(job.ID)}/backfill`, {
      query: { namespace: job.Namespace },
      body: { From: from, To: to, MaxParallel: Number(parallel), DryRun },
      ...(signal ? { signal } : {}),
    });
  // Preview the launches before the user confirms.
  // biome-ignore lint/correctness/useExhaustiveDependencies: `ask` depends only on these values
  useEffect(() => {
    const stop = new AbortController();
    const timer = setTimeout(() => {
      ask(true, stop.signal).then(
        ({ body }) => {
          setFound(body);
          setError('');
        },
        (reason: Error) => {
          if (stop.signal.aborted) return;
          setFound(undefined);
          setError(reason.message);
        },
      );
    }, PAUSE_MS);
    return () => {
      clearTimeout(timer);
      stop.abort();
    };
  }, [job.ID, from, to]);
  const missing = found?.Jobs ?? [];
  const launch = async () => {
    const { body } = await ask(false);
    notify({ tone: 'good', text: `${plural(body.Jobs.length, 'run')} of ${job.ID} launched` });
    close();
  };
  return (
    <Dialog title="Launch missed runs" onClose={close}>
      <Form class="ask" onSubmit={launch}>
        <p>Launches one run for each scheduled time at which {job.ID} was not launched.</p>
        <div class="backfill-days">
          <TextField label="First day" type="date" value={from} onInput={setFrom} required />
          <TextField label="Last day" type="date" value={to} onInput={setTo} required />
          <TextField
            label="Concurrent runs"
            type="number"
            value={parallel}
            onInput={setParallel}
            hint="0 means no limit."
          />
        </div>
        {found && (
          <p role="status">
            <b>{missing.length ? `${plural(missing.length, 'run')} missing` : 'No runs are missing'}</b>
            {found.There > 0 && <span class="dim">, {found.There} already launched</span>}
          </p>
        )}
        {missing.length > 0 && (
          <ul class="backfill-times number">
            {missing.slice(0, SHOWN).map((id) => (
              <li key={id}>{launchTime(id)}</li>
            ))}
            {missing.length > SHOWN && <li class="dim">and {missing.length - SHOWN} more</li>}
          </ul>
        )}
        {error && (
          <p class="problem" role="alert">
            {error}
          </p>
        )}
        <div class="buttons">
          <Action onClick={close}>Cancel</Action>
          <Action type="submit" kind="main" disabled={missing.length === 0}>
            {missing.length ? `Launch ${plural(missing.length, 'run')}` : 'Launch'}
          </Action>
        </div>
      </Form>
    </Dialog>
  );
}
