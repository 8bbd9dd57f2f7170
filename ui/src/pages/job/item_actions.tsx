// The buttons that cancel and rerun an array's items.
import { attempt } from '../../data/actions';
import { api } from '../../data/client';
import { usePermissions } from '../../data/permissions';
import { cancelRun, isBroken, runAgain, useRun } from '../../data/runs';
import type { Job } from '../../data/types';
import { type Item, nameOf } from '../../logic/job_items';
import { isWorkflow } from '../../logic/runs/steps';
import { ask } from '../../parts/dialog';
import { Action } from '../../parts/small';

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
    const { body } = await api<{ Changed: number[] | null }>(`/v1/job/${encodeURIComponent(job.ID)}/items/cancel`, {
      method: 'PUT',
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
        void cancelItem(job, item);
      }}
    />
  );
}

/** Cancels a running array, or reruns the items of a finished one that have not succeeded. */
export function ArrayActions({ job }: { job: Job }) {
  const denied = usePermissions().missingToCancelOrRerun(job.Namespace);
  const run = useRun(isWorkflow(job) ? job : undefined).data;
  if (!run || run.JobVersion !== job.Version || job.Stop) {
    return null;
  }
  if (run.State === 'running') {
    return (
      <Action kind="danger" icon="stop" denied={denied} onClick={() => void cancelRun(job, run)}>
        Cancel all
      </Action>
    );
  }
  return run.Steps?.some(isBroken) ? (
    <Action kind="main" icon="restart" denied={denied} onClick={() => void runAgain(job)}>
      Rerun failed items
    </Action>
  ) : null;
}
