// The dispatch form of a parameterized job, prefilled from the last run.
import { useMemo, useState } from 'preact/hooks';
import { randomText, write } from '../../data/client';
import { usePermissions } from '../../data/permissions';
import { useRead } from '../../data/read';
import type { Job, JobDispatchResponse, JobRun } from '../../data/types';
import { go, param } from '../../location';
import { Form, TextField } from '../../parts/field';
import { notify } from '../../parts/notice';
import { Problem, Section } from '../../parts/page';
import { Action } from '../../parts/small';
import { to } from '../../router';
import { payloadText } from './outcome';
import type { JobTabProps } from './tab';

/** Encodes a string as UTF-8 and then base64. */
function encoded(text: string): string {
  return btoa(Array.from(new TextEncoder().encode(text), (one) => String.fromCharCode(one)).join(''));
}

export default function JobDispatch({ job }: JobTabProps) {
  const like = param('like');
  const url = `/v1/job/${encodeURIComponent(job.ID)}`;
  const query = { namespace: job.Namespace };
  const { missingCapability } = usePermissions();
  const [opened] = useState(() => ({ since: Date.now() }));
  const last = useRead<JobRun[]>(like ? '' : `${url}/runs`, { ...query, per_page: 1 }, opened).data?.[0];
  const repeated = useRead<Job>(like && `/v1/job/${encodeURIComponent(like)}`, query, opened);
  const config = job.ParameterizedJob;
  const required = config?.MetaRequired ?? [];
  const names = [...required, ...(config?.MetaOptional ?? [])];
  const [values, setValues] = useState<Record<string, string>>({});
  const [typed, setTyped] = useState<string | undefined>();
  const [missing, setMissing] = useState<string[]>([]);
  // The default comes from the run being repeated, the last run, or the job, in that order.
  const valueFor = (name: string): string =>
    values[name] ?? (repeated.data ?? last)?.Meta?.[name] ?? job.Meta?.[name] ?? '';
  // A payload that the user has not edited is sent again byte for byte.
  const Payload = typed === undefined ? `${repeated.data?.Payload ?? ''}` : encoded(typed);
  const text = typed ?? payloadText(Payload);
  const Meta = Object.fromEntries(names.map((name) => [name, valueFor(name)]).filter(([, value]) => value !== ''));
  // Sending the same values again, as after a lost response, starts no second run.
  // biome-ignore lint/correctness/useExhaustiveDependencies: other values are another dispatch
  const idempotency_token = useMemo(randomText, [Payload, JSON.stringify(Meta)]);

  const dispatch = async () => {
    const empty = required.filter((name) => valueFor(name) === '');
    setMissing(empty);
    if (empty.length) {
      document.getElementById(`meta-${empty[0]}`)?.focus();
      return;
    }
    const { body } = await write<JobDispatchResponse>(`${url}/dispatch`, {
      query: { ...query, idempotency_token },
      body: { Meta, Payload },
    });
    notify({ tone: 'good', text: `${body.DispatchedJobID} was launched` });
    go(to.job(body.DispatchedJobID, job.Namespace));
  };

  if (like && !repeated.data) {
    return <Problem error={repeated.error} what="the run to repeat" />;
  }
  return (
    <Section
      title="Values for the new run"
      aside={like ? `copied from ${like.slice(job.ID.length + 1)}` : last && 'with the values of the last run'}
    >
      <Form
        onSubmit={dispatch}
        end={
          <div class="row">
            <Action type="submit" kind="main" icon="play" denied={missingCapability('dispatch-job', job.Namespace)}>
              Dispatch
            </Action>
          </div>
        }
      >
        {names.map((name) => (
          <label key={name} class="field">
            <span>
              {name} {!required.includes(name) && <span class="dim">optional</span>}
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
          <TextField
            label={<>Payload {config?.Payload !== 'required' && <span class="dim">optional</span>}</>}
            mono
            rows={6}
            value={text ?? ''}
            onInput={setTyped}
            hint={text === undefined && 'The binary payload of that run is sent again, unless you type another.'}
          />
        )}
      </Form>
    </Section>
  );
}
