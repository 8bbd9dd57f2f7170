// The buttons that cancel and rerun an array's items.
import { useState } from 'preact/hooks';
import { attempt, continueJob } from '../../data/actions';
import { write } from '../../data/client';
import { usePermissions } from '../../data/permissions';
import { cancelRun, isBroken, runAgain, useRun } from '../../data/runs';
import type { Job, TaskGroup } from '../../data/types';
import { type Item, type Items, nameOf, withLimits } from '../../logic/job_items';
import { isWorkflow } from '../../logic/runs/steps';
import { ask, Dialog } from '../../parts/dialog';
import { Form, FormEnd, TextField } from '../../parts/field';
import { Action } from '../../parts/small';

const MINUTE_NS = 60e9;

async function cancelItem(job: Job, item: Item): Promise<void> {
  const name = nameOf(item);
  const reply = await ask({
    title: `Cancel ${name}?`,
    effect: `${item.Outcome === 'running' ? 'Stops this item' : 'Keeps this item from starting'}. The others continue.`,
    action: 'Cancel the item',
    danger: true,
  });
  if (!reply) return;
  await attempt(`Cancelling ${name}`, `${name} was cancelled`, async () => {
    const { body } = await write<{ Changed: number[] | null }>(`/v1/job/${encodeURIComponent(job.ID)}/items/cancel`, {
      query: { namespace: job.Namespace },
      body: { Indexes: [item.Index] },
    });
    if (!body.Changed?.length) throw new Error(`${name} had already ended`);
  });
}

export function CancelItem({ job, item }: { job: Job; item: Item }) {
  const { missingToCancelOrRerun } = usePermissions();
  if (!['running', 'waiting'].includes(item.Outcome) || item.Stopping) {
    return null;
  }
  return (
    <Action
      kind="quiet"
      icon="close"
      label={`Cancel ${nameOf(item)}`}
      denied={missingToCancelOrRerun(job.Namespace)}
      onClick={(event) => {
        // The row leads to the item's output.
        event.stopPropagation();
        return cancelItem(job, item);
      }}
    />
  );
}

/** Changes the time and memory limits, like `job submit -resume`. */
function Limits({ job, close }: { job: Job; close: () => void }) {
  const [group] = job.TaskGroups as [TaskGroup];
  const main = group.Tasks?.find((one) => !one.Lifecycle);
  const [minutes, setMinutes] = useState(
    `${(group.MaxRunDuration ?? main?.MaxRunDuration ?? job.MaxRunDuration ?? 0) / MINUTE_NS || ''}`,
  );
  const [memory, setMemory] = useState(`${main?.Resources?.MemoryMB ?? ''}`);
  const save = async () => {
    if (!(+minutes >= 0 && +memory >= 1)) throw new Error('The limits must be positive numbers.');
    const next = withLimits(job, Math.round(+minutes * MINUTE_NS) || null, +memory);
    if (await continueJob(next, 'continues with its new limits')) close();
  };
  return (
    <Dialog title={`Change the limits of ${job.ID}`} onClose={close}>
      <Form onSubmit={save} end={<FormEnd action="Run unfinished items" cancel={close} />}>
        <TextField
          label="Time limit in minutes"
          value={minutes}
          onInput={setMinutes}
          hint="Leave this empty for no limit."
        />
        <TextField label="Memory in MB" type="number" value={memory} onInput={setMemory} required />
      </Form>
    </Dialog>
  );
}

/** Cancels a running array, or runs the items that have not succeeded, also with other limits. */
export function ArrayActions({ job, items }: { job: Job; items: Items }) {
  const { missingCapability, missingToCancelOrRerun } = usePermissions();
  const denied = missingToCancelOrRerun(job.Namespace);
  const latest = useRun(isWorkflow(job) ? job : undefined).data;
  const run = latest?.JobVersion === job.Version && !job.Stop ? latest : undefined;
  const [changes, setChanges] = useState(false);
  return (
    <>
      {changes && <Limits job={job} close={() => setChanges(false)} />}
      {items.Succeeded < items.Total && (
        <Action icon="edit" denied={missingCapability('submit-job', job.Namespace)} onClick={() => setChanges(true)}>
          Change limits
        </Action>
      )}
      {run?.State === 'running' ? (
        <Action kind="danger" icon="stop" denied={denied} onClick={() => cancelRun(job, run)}>
          Cancel all
        </Action>
      ) : (
        run?.Steps?.some(isBroken) && (
          <Action kind="main" icon="restart" denied={denied} onClick={() => runAgain(job, run)}>
            Rerun failed items
          </Action>
        )
      )}
    </>
  );
}
