// The dispatch form of a parameterized job, prefilled from the last run.
import { useEffect, useState } from 'preact/hooks';
import { api } from '../../data/client';
import { usePermissions } from '../../data/permissions';
import { useRead } from '../../data/read';
import type { Job, JobDispatchResponse, JobRun } from '../../data/types';
import { go, param } from '../../location';
import { notify } from '../../parts/notice';
import { Section } from '../../parts/page';
import { Action } from '../../parts/small';
import '../../parts/field.css';
import { to } from '../../router';
import type { JobTabProps } from './tab';

/** Encodes a string as UTF-8 and then base64. */
function encoded(text: string): string {
  return btoa(Array.from(new TextEncoder().encode(text), (one) => String.fromCharCode(one)).join(''));
}

export default function JobDispatch({ job }: JobTabProps) {
  const like = param('like');
  const url = `/v1/job/${encodeURIComponent(job.ID)}`;
  const { missingCapability } = usePermissions();
  const runs = useRead<JobRun[]>(`${url}/runs`, { namespace: job.Namespace, per_page: 20 });
  const before = runs.data?.find((one) => !like || one.ID === like);
  const config = job.ParameterizedJob;
  const required = config?.MetaRequired ?? [];
  const optional = config?.MetaOptional ?? [];
  const [values, setValues] = useState<Record<string, string>>({});
  const [payload, setPayload] = useState('');
  const [error, setError] = useState('');
  const [missing, setMissing] = useState<string[]>([]);
  // The default comes from the run being repeated, the last run, or the job, in that order.
  const valueFor = (name: string): string => values[name] ?? before?.Meta?.[name] ?? job.Meta?.[name] ?? '';
  const repeated = useRead<Job>(
    before && before.PayloadBytes > 0 && like ? `/v1/job/${encodeURIComponent(like)}` : '',
    { namespace: job.Namespace },
  );
  useEffect(() => {
    const kept = repeated.data?.Payload;
    if (typeof kept === 'string' && kept) {
      setPayload(new TextDecoder().decode(Uint8Array.from(atob(kept), (one) => one.charCodeAt(0))));
    }
  }, [repeated.data]);

  const dispatch = async () => {
    const empty = required.filter((name) => valueFor(name) === '');
    setMissing(empty);
    if (empty.length) {
      document.getElementById(`meta-${empty[0]}`)?.focus();
      return;
    }
    setError('');
    try {
      const Meta = Object.fromEntries(
        [...required, ...optional].map((name) => [name, valueFor(name)]).filter(([, value]) => value !== ''),
      );
      const { body } = await api<JobDispatchResponse>(`${url}/dispatch`, {
        method: 'PUT',
        query: { namespace: job.Namespace },
        body: { Meta, ...(payload ? { Payload: encoded(payload) } : {}) },
      });
      notify({ tone: 'good', text: `${body.DispatchedJobID} was launched` });
      go(to.job(body.DispatchedJobID, job.Namespace));
    } catch (reason) {
      setError((reason as Error).message);
    }
  };

  return (
    <Section
      title="Values for the new run"
      aside={
        before ? (like ? `copied from ${like.slice(job.ID.length + 1)}` : 'with the values of the last run') : undefined
      }
    >
      <form
        class="form"
        noValidate
        onSubmit={(event) => {
          event.preventDefault();
          void dispatch();
        }}
      >
        {[...required, ...optional].map((name) => (
          <label key={name} class="field">
            <span>
              {name} {optional.includes(name) && <span class="dim">optional</span>}
            </span>
            <input
              id={`meta-${name}`}
              class="input mono"
              value={valueFor(name)}
              aria-invalid={missing.includes(name)}
              onInput={(event) => setValues({ ...values, [name]: event.currentTarget.value })}
            />
            {missing.includes(name) && <span class="problem">{name} needs a value</span>}
          </label>
        ))}
        {config?.Payload !== 'forbidden' && (
          <label class="field">
            <span>
              Payload <span class="dim">{config?.Payload === 'required' ? '' : 'optional'}</span>
            </span>
            <textarea
              class="input mono"
              rows={6}
              value={payload}
              onInput={(event) => setPayload(event.currentTarget.value)}
            />
          </label>
        )}
        {error && <p class="problem">{error}</p>}
        <div class="row">
          <Action type="submit" kind="main" icon="play" denied={missingCapability('dispatch-job', job.Namespace)}>
            Dispatch
          </Action>
        </div>
      </form>
    </Section>
  );
}
