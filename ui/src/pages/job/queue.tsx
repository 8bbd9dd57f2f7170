// A waiting job's position, and the actions on all children of a parent.
import { attempt, type Named } from '../../data/actions';
import { write } from '../../data/client';
import { useRead } from '../../data/read';
import { href } from '../../location';
import { plural } from '../../logic/format';
import type { QueuedJob } from '../../logic/queue';
import { ask } from '../../parts/dialog';
import type { MenuItem } from '../../parts/menu';

const READ_MS = 3000;

export function QueuePlace({ job }: { job: Named }) {
  const { data } = useRead<QueuedJob[]>(
    '/v1/queue/jobs',
    { namespace: job.Namespace, job: job.ID },
    { every: READ_MS },
  );
  const own = data?.find((one) => one.JobID === job.ID);
  return own ? (
    <span>
      position {own.Position.toLocaleString('en')} in the <a href={href('/ui/queue')}>queue</a>
    </span>
  ) : null;
}

export function childrenMenu(job: Named, paused: boolean, denied: string): MenuItem[] {
  const change = (action: string, doing: string, done: string, body: object = {}) =>
    attempt(
      `${doing} the children of ${job.ID}`,
      ({ body: { Children } }) =>
        `${job.ID}: ${Children === undefined ? 'the children' : plural(Children, 'child', 'children')} ${done}`,
      () =>
        write<{ Children?: number }>(`/v1/job/${encodeURIComponent(job.ID)}/children/${action}`, {
          query: { namespace: job.Namespace },
          body,
        }),
    );
  return [
    paused
      ? {
          text: 'Resume children',
          icon: 'play',
          denied,
          onClick: () => change('pause', 'Resuming', 'have resumed', { End: true }),
        }
      : { text: 'Pause children', icon: 'pause', denied, onClick: () => change('pause', 'Pausing', 'are paused') },
    {
      text: 'Retry failed children',
      icon: 'restart',
      denied,
      onClick: () => change('retry', 'Retrying', 'will run again'),
    },
    {
      text: 'Stop children',
      icon: 'stop',
      danger: true,
      denied,
      onClick: async () => {
        const agreed = await ask({
          title: `Stop the children of ${job.ID}?`,
          effect: 'All waiting and running children are stopped. The job itself stays registered.',
          action: 'Stop children',
          danger: true,
        });
        if (agreed) await change('stop', 'Stopping', 'stopped');
      },
    },
  ];
}
