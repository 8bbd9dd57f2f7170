// A workflow run: its status, its steps as a graph and a table, and the selected step's output.

import { type OutputFilesResult, useOutputFiles } from '../../../data/outputs';
import { usePermissions } from '../../../data/permissions';
import { cancelRun, isBroken, pauseRun, runAgain, useRun } from '../../../data/runs';
import type { AllocListStub, Job } from '../../../data/types';
import { href, param, setParams } from '../../../location';
import { duration, plural, short, time } from '../../../logic/format';
import { opensOnItems } from '../../../logic/job_items';
import {
  type Attempt,
  after,
  copies,
  firstOfInterest,
  type Run,
  type Step,
  stepStatus,
  withRestarts,
} from '../../../logic/runs/steps';
import { allocStatus } from '../../../logic/status';
import { StatusIcon } from '../../../parts/icon';
import { Problem, Section } from '../../../parts/page';
import { Pairs } from '../../../parts/pairs';
import { Action, now, StatusText, Time } from '../../../parts/small';
import { type Column, narrow, Table } from '../../../parts/table';
import { to } from '../../../router';
import { LastLines } from '../last_lines';
import { OutputFiles } from '../output_files';
import { RunGraph } from './run_graph';
import { RunTimeline } from './run_timeline';
import './run_view.css';

interface RunViewProps {
  job: Job;
  allocations: AllocListStub[];
  /** The job version, or "" for the latest run. */
  version?: string;
}

export default function RunView({ job, allocations, version = '' }: RunViewProps) {
  const { missingCapability, missingToCancelOrRerun } = usePermissions();
  const { data, error } = useRun(job, version);
  const kept = useOutputFiles(job, data?.JobVersion ?? job.Version);
  const run = data && withRestarts(data, allocations, Date.now());
  if (!run) {
    return <Problem error={error} what="the workflow's steps" />;
  }
  const isHeld = (one: Step) => run.Paused && one.State === 'running' && one.Running === 0;
  const steps = (run.Steps ?? []).map((one) => (isHeld(one) ? { ...one, State: 'paused' } : one));
  const chosen = steps.find((one) => one.Name === param('step')) ?? firstOfInterest(steps);
  const base = to.job(job.ID, job.Namespace, version ? 'runs' : opensOnItems(job) ? 'overview' : '');
  const view = param('view');
  const stays = { ...(version && { version }), ...(view && { view }) };
  const linkOf = (step: string) => `${base}?${new URLSearchParams({ ...stays, step })}`;
  const begun = run.State !== 'waiting';
  const inTime = begun && (narrow.value || view === 'timeline');
  const goes = run.State === 'running';
  // The page heading already shows the status of a batch job's latest run.
  const showsState = begun && (version || job.Type !== 'batch');
  const broken = steps.some(isBroken);
  // Only the latest version's run can be changed.
  const denied = missingToCancelOrRerun(job.Namespace);
  const changeable = begun && run.JobVersion === job.Version && !job.Stop;
  return (
    <>
      <Section
        title={begun ? `Run of version ${run.JobVersion}` : 'Steps'}
        aside={
          <span class="row">
            {!begun && 'of each run'}
            {showsState && <StatusText status={stepStatus(run)} />}
            {begun && (
              <span>
                started <Time at={time(run.Began)} />, {goes ? 'for' : 'took'} {took(run)}
              </span>
            )}
          </span>
        }
        tools={
          <>
            {begun && !narrow.value && (
              <span class="switch">
                <Action kind="quiet" pressed={!inTime} onClick={() => setParams({ view: '' })}>
                  Graph
                </Action>
                <Action kind="quiet" pressed={inTime} onClick={() => setParams({ view: 'timeline' })}>
                  Timeline
                </Action>
              </span>
            )}
            {changeable && broken && (
              <Action kind={goes ? '' : 'main'} icon="restart" denied={denied} onClick={() => runAgain(job, run)}>
                Rerun failed {opensOnItems(job) ? 'items' : 'steps'}
              </Action>
            )}
            {changeable && !goes && !broken && (
              <Action icon="restart" denied={denied} onClick={() => runAgain(job, run, 'all')}>
                Run again
              </Action>
            )}
            {changeable && goes && (
              <>
                <Action
                  icon={run.Paused ? 'play' : 'pause'}
                  denied={missingCapability('submit-job', job.Namespace)}
                  onClick={() => pauseRun(job, run)}
                >
                  {run.Paused ? 'Continue' : 'Pause'}
                </Action>
                <Action kind="danger" icon="stop" denied={denied} onClick={() => cancelRun(job, run)}>
                  Cancel
                </Action>
              </>
            )}
          </>
        }
      >
        {inTime ? (
          <RunTimeline run={run} chosen={chosen?.Name ?? ''} linkOf={linkOf} />
        ) : (
          !narrow.value && <RunGraph steps={steps} chosen={chosen?.Name ?? ''} linkOf={linkOf} />
        )}
      </Section>
      {chosen && begun && (
        <StepDetail
          key={chosen.Name}
          job={job}
          run={run}
          step={chosen}
          allocations={allocations}
          denied={denied}
          changeable={changeable}
          kept={kept}
        />
      )}
      <Section title="All steps">
        <Table
          name="steps"
          label="Steps"
          plain
          columns={stepColumns(linkOf, begun)}
          rows={steps}
          keyOf={(one) => one.Name}
          linkOf={(one) => linkOf(one.Name)}
        />
      </Section>
    </>
  );
}

const took = (one: Pick<Run | Attempt, 'Began' | 'Ended'>): string =>
  one.Began ? duration((time(one.Ended) || now.value) - time(one.Began)) : '';

function stepColumns(linkOf: (step: string) => string, begun: boolean): Column<Step>[] {
  const columns: Column<Step>[] = [
    { id: 'name', title: 'Step', width: '14%', cell: (one) => <a href={href(linkOf(one.Name))}>{one.Name}</a> },
    { id: 'state', title: 'State', cell: (one) => <StatusText status={stepStatus(one)} /> },
    { id: 'after', title: 'Depends on', width: '19%', cell: (one) => (one.After ?? []).map(after).join(', ') },
    { id: 'copies', title: 'Instances', width: '124px', cell: copies },
  ];
  return begun
    ? [
        ...columns,
        {
          id: 'attempts',
          title: 'Attempts',
          width: '80px',
          cell: (one) => ((one.Attempts?.length ?? 0) > 1 ? one.Attempts?.length : ''),
        },
        {
          id: 'took',
          title: 'Duration',
          width: '80px',
          cell: (one) => {
            const last = one.Attempts?.at(-1);
            return last ? took(last) : '';
          },
        },
        {
          id: 'values',
          title: 'Values',
          width: '12%',
          wideOnly: true,
          cell: (one) => Object.keys(one.Values ?? {}).join(', '),
        },
      ]
    : columns.filter((one) => one.id !== 'state');
}

const BAD = ['failed', 'lost'];

interface StepDetailProps {
  job: Job;
  run: Run;
  step: Step;
  allocations: AllocListStub[];
  denied: string;
  changeable: boolean;
  kept: OutputFilesResult;
}

function StepDetail({ job, run, step, allocations, denied, changeable, kept }: StepDetailProps) {
  const keeps = job.TaskGroups?.some((one) => one.Name === step.Name && one.Output?.length);
  const attempts = step.Attempts ?? [];
  const known = new Map(allocations.map((one) => [one.ID, one]));
  const own = (attempts.at(-1)?.AllocIDs ?? []).flatMap((id) => known.get(id) ?? []);
  // Prefer a failed instance.
  const shown = own.findLast((one) => BAD.includes(one.ClientStatus)) ?? own.at(-1);
  const tasks = Object.entries(shown?.TaskStates ?? {});
  const task = (tasks.find(([, one]) => one.Failed) ?? tasks[0])?.[0];
  const status = stepStatus(step);
  const over = !['waiting', 'running', 'retrying', 'paused'].includes(step.State);
  const values = Object.entries(step.Values ?? {});
  return (
    <Section
      title={`Step ${step.Name}`}
      aside={<StatusText status={status} />}
      tools={
        changeable &&
        over && (
          <>
            <Action icon="restart" denied={denied} onClick={() => runAgain(job, run, step)}>
              Rerun from here
            </Action>
            <Action denied={denied} onClick={() => runAgain(job, run, step, true)}>
              Rerun only this step
            </Action>
          </>
        )
      }
    >
      {values.length > 0 && (
        <Pairs
          values={Object.fromEntries(
            values.map(([name, value]) => [
              name,
              <code key={name}>{typeof value === 'string' ? value : JSON.stringify(value)}</code>,
            ]),
          )}
        />
      )}
      {attempts.length > 0 ? (
        <ol class="attempts" aria-label="Attempts">
          {attempts.map((one, at) => (
            <li key={one.Began}>
              {attempts.length > 1 && (
                <span>
                  <b>{at + 1}. </b>
                  <StatusText status={stepStatus(one)} />
                </span>
              )}
              <span class="dim">
                <Time at={time(one.Began)} />, {one.Ended ? 'took' : 'for'} {took(one)}
                {one.ExitCode ? `, exit code ${one.ExitCode}` : ''}
              </span>
              <Allocations ids={one.AllocIDs ?? []} known={known} />
            </li>
          ))}
        </ol>
      ) : (
        <p class="dim">
          {over ? 'This step did not run.' : 'This step has not started.'}{' '}
          {step.After?.length ? `Depends on ${step.After.map(after).join(', ')}.` : ''}
        </p>
      )}
      <OutputFiles job={job} files={kept.files.filter((one) => one.Step === step.Name)} />
      {keeps && kept.problem && <p class="dim">The output files are unavailable: {kept.problem}</p>}
      {shown && task && time(shown.TaskStates?.[task]?.StartedAt) > 0 && (
        <LastLines
          namespace={job.Namespace}
          key={`${shown.ID}${shown.ClientStatus}`}
          alloc={shown.ID}
          task={task}
          count={8}
          isHealthy={step.State !== 'retrying' && !BAD.includes(shown.ClientStatus)}
        />
      )}
    </Section>
  );
}

const ALLOCS_SHOWN = 12;

/** Links to a step's allocations, with failed ones first. */
function Allocations({ ids, known }: { ids: string[]; known: Map<string, AllocListStub> }) {
  const failed = (id: string) => BAD.includes(known.get(id)?.ClientStatus ?? '');
  const sorted = [...ids].sort((a, b) => Number(failed(b)) - Number(failed(a)));
  return (
    <span class="attempt-allocs">
      {sorted.slice(0, ALLOCS_SHOWN).map((id) => {
        const alloc = known.get(id);
        const status = alloc && allocStatus(alloc);
        return (
          <a
            key={id}
            class="mono"
            href={href(to.allocation(id))}
            title={status ? `${status.word} ${status.reason}` : ''}
          >
            {status && <StatusIcon tone={status.tone} />} {short(id)}
          </a>
        );
      })}
      {ids.length > ALLOCS_SHOWN && <span class="dim">and {plural(ids.length - ALLOCS_SHOWN, 'other')}</span>}
    </span>
  );
}
