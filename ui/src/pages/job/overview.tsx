// A job's overview tab: problems, deployment progress, groups and allocations.
import { useState } from 'preact/hooks';
import { scaleGroup } from '../../data/actions';
import { usePermissions } from '../../data/permissions';
import { useRead } from '../../data/read';
import type { AllocListStub, AllocUsage, Evaluation, Job, JobSummary, TaskGroup, UsageHistory } from '../../data/types';
import { href } from '../../location';
import { megabytes, megahertz, plural } from '../../logic/format';
import { nextAttempt } from '../../logic/restart';
import { isWorkflow } from '../../logic/runs/steps';
import { updateFailed } from '../../logic/status';
import { CountBar, UsageBar } from '../../parts/bar';
import { lazyPart } from '../../parts/lazy';
import { Markdown } from '../../parts/markdown';
import { Section } from '../../parts/page';
import { Pairs } from '../../parts/pairs';
import { Action } from '../../parts/small';
import { type Column, Table } from '../../parts/table';
import { to } from '../../router';
import { allocationColumns, Ended, EndedTable, isCanary, LIVE_MAX, usePorts } from './allocation_rows';
import { isParent, type JobTabProps } from './tab';
import './overview.css';
import { GroupDetails } from './group';
import { Outcome, RunInputs } from './outcome';
import { Reasons } from './reasons';
import { Regions } from './regions';
import { Restarting } from './restarting';
import { Rollouts } from './rollout';
import { JobRuns } from './runs';
import { Scaling } from './scaling';
import { Updating } from './updating';
import { hasRoutes, Urls } from './urls';

const RunView = lazyPart(() => import('../shared/runs/run_view'));
const USAGE_MS = 5000;
/** Sorts by instance, so that a replacement takes its predecessor's row. */
const byInstance = (a: AllocListStub, b: AllocListStub): number =>
  a.Name.localeCompare(b.Name, undefined, { numeric: true });

export default function JobOverview(props: JobTabProps) {
  const { job, row, allocations, allocationsTotal, allocationsKnown, place } = props;
  const group = place.tab === 'group' ? place.item : '';
  const chosen = job.TaskGroups?.find((one) => one.Name === group);
  const own = group ? allocations.filter((one) => one.TaskGroup === group) : allocations;
  const live = own.filter((one) => ['running', 'pending', 'unknown'].includes(one.ClientStatus));
  const ended = own.filter((one) => !live.includes(one)).sort((a, b) => b.ModifyTime - a.ModifyTime);
  const url = `/v1/job/${encodeURIComponent(job.ID)}`;
  // If only some allocations are loaded, the totals come from the servers.
  const partial = allocationsTotal > allocations.length;
  const usage = useRead<UsageHistory>(
    live.length && !partial ? `${url}/stats` : '',
    { namespace: job.Namespace },
    { every: USAGE_MS },
  );
  const measured = usage.data?.Allocs ?? [];
  // Keep the usage columns while a task waits to restart. Usage is unknown only if the nodes did not respond.
  const known = usage.data && (measured.length > 0 || Object.keys(usage.data.Failures ?? {}).length === 0);
  const used = known ? new Map(measured.map((one) => [one.AllocID, one])) : undefined;
  // A finished run shows its output instead of its groups.
  const over = ['batch', 'sysbatch'].includes(job.Type) && row?.job.Status === 'dead' && live.length === 0 && !job.Stop;
  const { data: evaluations = [] } = useRead<Evaluation[]>(
    over || isParent(job) ? '' : `${url}/evaluations`,
    { namespace: job.Namespace, filter: 'Status == "pending"' },
    { topics: ['Evaluation'], owner: job.ID },
  );
  const next = nextAttempt(own, evaluations, row && updateFailed(row.job));
  const ports = usePorts(job, live.length > 0 && !partial);
  const steps = isWorkflow(job) && !group && <RunView job={job} allocations={allocations} />;
  const verdict = row?.job.Verdict;
  const reasons = verdict && (
    <Reasons job={job} verdict={verdict} allocations={allocations} next={next} lines={!steps || isParent(job)} />
  );
  if (isParent(job)) {
    return (
      <>
        {reasons}
        <Regions job={job} />
        <JobRuns job={job} />
        {steps}
      </>
    );
  }
  // For a batch workflow, the steps replace the group and allocation tables.
  const only = steps && job.Type === 'batch';
  return (
    <>
      {job.UI?.Description || job.UI?.Links?.length ? (
        <div class="job-about">
          {job.UI.Description && <Markdown text={job.UI.Description} />}
          {job.UI.Links?.filter((one) => /^https?:\/\//i.test(one.Url)).map((one) => (
            <Action key={one.Url} kind="quiet" icon="external" href={one.Url}>
              {one.Label || one.Url}
            </Action>
          ))}
        </div>
      ) : null}
      {hasRoutes(job) && <Urls job={job} />}
      {reasons}
      {steps}
      {!only && (
        <>
          {over && row?.status.tone !== 'bad' && <Outcome ended={ended} />}
          <RunInputs job={job} />
          <Regions job={job} />
          {job.Version > 0 && <Updating {...props} />}
          <Rollouts job={job} allocations={own} />
          {live.length > 0 && <Restarting job={job} evaluations={evaluations} />}
          {!over && <Groups job={job} only={group} allocations={allocations} partial={partial} used={used} />}
          <Section
            title="Allocations"
            aside={
              partial
                ? `the ${LIVE_MAX} most recently changed`
                : live.length > LIVE_MAX
                  ? `the ${LIVE_MAX} most recently changed of ${live.length}`
                  : undefined
            }
            tools={
              (partial || live.length > LIVE_MAX) && (
                <a href={href(to.job(job.ID, job.Namespace, 'allocations'))}>
                  All {plural(allocationsTotal, 'allocation')}
                </a>
              )
            }
          >
            {live.length > 0 ? (
              <Table
                name="live"
                label="Running allocations"
                plain
                columns={allocationColumns((job.TaskGroups?.length ?? 0) > 1, used, ports, live.some(isCanary))}
                rows={live.slice(0, LIVE_MAX).sort(byInstance)}
                keyOf={(one) => one.ID}
                linkOf={(one) => to.allocation(one.ID)}
              />
            ) : over ? (
              <EndedTable allocations={ended} several={(job.TaskGroups?.length ?? 0) > 1} />
            ) : (
              allocationsKnown && (
                <p class="dim">
                  {job.Stop
                    ? 'The job is stopped.'
                    : `No allocations are running${next ? ' until the next attempt' : ''}.`}
                </p>
              )
            )}
            {!over && <Ended allocations={ended} several={(job.TaskGroups?.length ?? 0) > 1} />}
          </Section>
          {!over && <Scaling job={job} only={group} />}
          {chosen && <GroupDetails group={chosen} />}
          {!chosen && !job.Dispatched && Object.keys(job.Meta ?? {}).length > 0 && (
            <Section title="Meta">
              <Pairs values={job.Meta ?? {}} />
            </Section>
          )}
        </>
      )}
    </>
  );
}

interface GroupsProps {
  job: Job;
  only: string;
  allocations: AllocListStub[];
  /** True if only some of the allocations are loaded. */
  partial: boolean;
  /** Usage by allocation ID, or undefined if it is unknown. */
  used: Map<string, AllocUsage> | undefined;
}

function Groups({ job, only, allocations, partial, used }: GroupsProps) {
  const { missingCapability } = usePermissions();
  const denied = missingCapability('scale-job', job.Namespace) && missingCapability('submit-job', job.Namespace);
  const counted = job.Type === 'service' || job.Type === 'batch';
  const groups = (job.TaskGroups ?? []).filter((one) => !only || one.Name === only);
  const of = (group: TaskGroup) =>
    allocations.filter((one) => one.TaskGroup === group.Name && one.ClientStatus === 'running');
  const { data: summary } = useRead<JobSummary>(
    partial ? `/v1/job/${encodeURIComponent(job.ID)}/summary` : '',
    { namespace: job.Namespace },
    { topics: ['Allocation'], owner: job.ID },
  );
  const running = (group: TaskGroup): number => summary?.Summary?.[group.Name]?.Running ?? of(group).length;
  const sum = (group: TaskGroup, what: (usage: AllocUsage) => number) =>
    used && of(group).reduce((all, one) => all + (used.has(one.ID) ? what(used.get(one.ID) as AllocUsage) : 0), 0);
  const reserved = (group: TaskGroup, what: 'CPU' | 'MemoryMB') =>
    running(group) * (group.Tasks ?? []).reduce((all, task) => all + (task.Resources?.[what] ?? 0), 0);
  const columns: Column<TaskGroup>[] = [
    {
      id: 'name',
      title: 'Group',
      width: '20%',
      cell: (one) => <a href={href(to.group(job.ID, job.Namespace, one.Name))}>{one.Name}</a>,
    },
    {
      id: 'wanted',
      title: 'Desired',
      width: '18%',
      cell: (one) =>
        !counted ? (
          'one per node'
        ) : job.Stop ? (
          one.Count
        ) : (
          <Count
            value={one.Count}
            name={one.Name}
            denied={denied}
            min={one.Scaling?.Min ?? 0}
            max={one.Scaling?.Max ?? Number.POSITIVE_INFINITY}
            onChange={(count) => void scaleGroup(job, one.Name, count)}
          />
        ),
    },
    {
      id: 'running',
      title: 'Running',
      width: '20%',
      cell: (one) => (
        <CountBar wanted={job.Stop ? 0 : one.Count} shares={[{ name: 'running', count: running(one), tone: 'good' }]} />
      ),
    },
    {
      id: 'cpu',
      title: 'CPU in use',
      cell: (one) => (
        <Used
          used={sum(one, (usage) => usage.CPUMhz?.at(-1) ?? 0)}
          reserved={reserved(one, 'CPU')}
          name="CPU"
          format={megahertz}
        />
      ),
    },
    {
      id: 'memory',
      title: 'Memory in use',
      cell: (one) => (
        <Used
          used={sum(one, (usage) => (usage.MemoryBytes?.at(-1) ?? 0) / 1024 / 1024)}
          reserved={reserved(one, 'MemoryMB')}
          name="Memory"
          format={megabytes}
        />
      ),
    },
  ];
  return (
    <Section
      title={only ? `Group ${only}` : 'Groups'}
      tools={only && <a href={href(to.job(job.ID, job.Namespace))}>All groups</a>}
    >
      <Table name="groups" label="Groups" plain columns={columns} rows={groups} keyOf={(one) => one.Name} />
    </Section>
  );
}

function Used({
  used,
  reserved,
  name,
  format,
}: {
  used: number | undefined;
  reserved: number;
  name: string;
  format: (value: number) => string;
}) {
  // A group without running allocations has no usage.
  if (reserved === 0) {
    return null;
  }
  if (used === undefined) {
    return <span class="number">{format(reserved)}</span>;
  }
  return <UsageBar name={name} total={reserved} reserved={used} format={format} />;
}

interface CountProps {
  value: number;
  name: string;
  denied: string;
  min: number;
  max: number;
  onChange: (count: number) => void;
}

/** A count stepper that debounces several clicks into one request. */
function Count({ value, name, denied, min, max, onChange }: CountProps) {
  const [wanted, setWanted] = useState<number | undefined>();
  const [timer, setTimer] = useState(0);
  const shown = wanted ?? value;
  const step = (by: number) => {
    const next = Math.min(max, Math.max(min, shown + by));
    setWanted(next);
    clearTimeout(timer);
    setTimer(
      window.setTimeout(() => {
        setWanted(undefined);
        if (next !== value) onChange(next);
      }, 900),
    );
  };
  return (
    <span class="count">
      <Action
        kind="quiet"
        icon="minus"
        label={`Scale ${name} down`}
        denied={denied}
        disabled={shown <= min}
        onClick={() => step(-1)}
      />
      <b class="number">{shown}</b>
      <Action
        kind="quiet"
        icon="plus"
        label={`Scale ${name} up`}
        denied={denied}
        disabled={shown >= max}
        onClick={() => step(1)}
      />
    </span>
  );
}
