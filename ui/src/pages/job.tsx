// A job's heading, actions and tabs.
import { type ComponentType, Fragment } from 'preact';
import { useEffect } from 'preact/hooks';
import { launchNow, restartJob, startJob, stopJob, tryAgain } from '../data/actions';
import { useChanges, useJob } from '../data/jobs';
import { hasOutputs, usePurgedJobOutputs } from '../data/outputs';
import { usePermissions } from '../data/permissions';
import { useRead } from '../data/read';
import type { Job, JobListStub } from '../data/types';
import { go, href, param, search } from '../location';
import { time } from '../logic/format';
import { isArray, opensOnItems } from '../logic/job_items';
import { isMemberNamespace } from '../logic/members';
import { isWorkflow } from '../logic/runs/steps';
import { tally } from '../logic/status';
import { missingExecCapability } from '../logic/terminals';
import { lazyPart } from '../parts/lazy';
import { Menu, type MenuItem } from '../parts/menu';
import { AccessDenied, Page, Problem, Section } from '../parts/page';
import { Action, Empty, jobName, StatusText, Time } from '../parts/small';
import { Tabs } from '../parts/tabs';
import { type JOB_TABS, type Place, to } from '../router';
import JobDefinition from './job/definition';
import JobEvaluations from './job/evaluations';
import JobItems from './job/items';
import JobOverview from './job/overview';
import { childrenMenu, QueuePlace } from './job/queue';
import { isParent, type JobTabProps } from './job/tab';
import JobVariables from './job/variables';
import { OutputFiles } from './shared/output_files';
import { RetainedLogs, useRetainedLogs } from './shared/retained_logs';

const SUMMARY_MS = 3000;

type Tab = ComponentType<JobTabProps>;

/** `when` limits a tab to certain jobs. The first tabs and the smallest ones load with the page. */
const TABS: { name: (typeof JOB_TABS)[number]; text: string; Body: Tab; when?: (job: Job) => boolean }[] = [
  { name: 'overview', text: 'Overview', Body: JobOverview },
  { name: 'logs', text: 'Logs', Body: lazyPart(() => import('./job/logs')), when: (job) => !isParent(job) },
  {
    name: 'allocations',
    text: 'Allocations',
    Body: lazyPart(() => import('./job/allocations')),
    when: (job) => !isParent(job),
  },
  {
    name: 'runs',
    text: 'Runs',
    Body: lazyPart(() => import('./job/workflow_runs')),
    when: (job) => isWorkflow(job) && !isParent(job),
  },
  { name: 'items', text: 'Items', Body: JobItems, when: isArray },
  { name: 'usage', text: 'Usage', Body: lazyPart(() => import('./job/usage')) },
  { name: 'outputs', text: 'Output files', Body: lazyPart(() => import('./job/outputs')), when: hasOutputs },
  {
    name: 'dispatch',
    text: 'Dispatch',
    Body: lazyPart(() => import('./job/dispatch')),
    when: (job) => !!job.ParameterizedJob && !job.Dispatched,
  },
  {
    name: 'clients',
    text: 'Nodes',
    Body: lazyPart(() => import('./job/clients')),
    when: (job) => job.Type === 'system' || job.Type === 'sysbatch',
  },
  { name: 'services', text: 'Services', Body: lazyPart(() => import('./job/services')), when: hasServices },
  { name: 'versions', text: 'Versions', Body: lazyPart(() => import('./job/versions')) },
  { name: 'definition', text: 'Definition', Body: JobDefinition },
  {
    name: 'deployments',
    text: 'Deployments',
    Body: lazyPart(() => import('./job/deployments')),
    when: (job) => ['service', 'system'].includes(job.Type),
  },
  { name: 'evaluations', text: 'Evaluations', Body: JobEvaluations },
  { name: 'variables', text: 'Variables', Body: JobVariables, when: (job) => !isMemberNamespace(job.Namespace) },
];

/** Returns true if the job has natively registered services. Consul services are not shown here. */
function hasServices(job: Job): boolean {
  const all = (job.TaskGroups ?? []).flatMap((group) => [group, ...(group.Tasks ?? [])]);
  return all.some((one) => one.Services?.some((service) => service.Provider === 'nomad'));
}

export default function JobPage({ place }: { place: Place }) {
  const namespace = place.namespace ?? (param('namespace') || 'default');
  const { missingCapability, canRead } = usePermissions();
  if (missingCapability('read-job', namespace)) {
    return <AccessDenied title={place.id} capability="read-job" what={`jobs of namespace ${namespace}`} />;
  }
  return canRead('read-job', namespace) ? <Readable place={place} namespace={namespace} /> : null;
}

function Readable({ place, namespace }: { place: Place; namespace: string }) {
  const { id } = place;
  const url = `/v1/job/${encodeURIComponent(id)}`;
  const { missingCapability, missingToCancelOrRerun } = usePermissions();
  const job = useRead<Job>(url, { namespace }, { topics: ['Job'], owner: id });
  const row = useJob(id, namespace);
  const allocations = useChanges(namespace, id);
  const data = job.data;
  const summary = useRead<{ Paused?: boolean }>(
    data && isParent(data) ? `${url}/summary` : '',
    { namespace },
    { every: SUMMARY_MS },
  );
  if (!data) {
    return (
      <Page title={id}>
        {job.error?.status === 404 ? (
          <FindJobNamespace id={id} namespace={namespace} place={place} />
        ) : (
          <Problem error={job.error} what={`job ${id}`} />
        )}
      </Page>
    );
  }
  const group = search.value.get('group') ?? (place.tab === 'group' ? place.item : '');
  // The first tab has the job's own URL.
  const first = opensOnItems(data) ? 'items' : 'overview';
  const tabs = TABS.filter((one) => !one.when || one.when(data)).sort(
    (a, b) => Number(b.name === first) - Number(a.name === first),
  );
  const current =
    tabs.find((one) => one.name === place.tab) ?? tabs.find((one) => one.name === (group ? 'overview' : first));
  const Body = current?.Body ?? JobOverview;
  const running = row?.job ? tally(row.job).running : 0;
  // Keep the buttons in place between the attempts of a crashing job.
  const retrying = row?.job.Verdict?.Word === 'failing' ? tally(row.job).starting : 0;
  const works = running + retrying > 0;
  const submit = missingCapability('submit-job', namespace);
  const named = { ID: data.ID, Namespace: data.Namespace };
  const parent = isParent(data);
  const groups = (data.TaskGroups ?? []).filter((one) => !group || one.Name === group);
  const noTerminal = missingExecCapability(
    groups.flatMap((one) => one.Tasks ?? []),
    missingCapability,
    namespace,
  );
  // The actions that the job's tasks define, such as clearing a cache.
  const actions = groups.flatMap((one) =>
    (one.Tasks ?? []).flatMap((task) =>
      (task.Actions ?? []).map(({ Name }): MenuItem => {
        const denied = missingExecCapability([task], missingCapability, namespace);
        return {
          text: `Run ${Name}`,
          icon: 'terminal',
          href: href(to.exec(id, namespace, one.Name, task.Name, '', Name)),
          ...(denied ? { denied } : {}),
        };
      }),
    ),
  );

  const more: MenuItem[] = [
    ...(running > 0 ? actions : []),
    ...(parent ? childrenMenu(named, !!summary.data?.Paused, submit) : []),
    // The steps of a batch workflow have their own buttons, because an evaluation does not run them again.
    ...(parent || data.Stop || (data.Type === 'batch' && isWorkflow(data))
      ? []
      : [{ text: 'Retry now', icon: 'play' as const, denied: submit, onClick: () => tryAgain(named) }]),
    {
      text: 'Run under another name',
      icon: 'copy',
      href: href(to.copy(id, namespace)),
      denied: submit,
    },
    {
      text: 'Purge',
      icon: 'close',
      danger: true,
      apart: true,
      denied: submit,
      onClick: async () => {
        if (await stopJob(named, running, true)) go('/ui/jobs');
      },
    },
  ];

  return (
    <Page
      title={data.ParentID || data.Name === data.ID ? jobName(data.ID) : data.Name}
      below={
        <>
          {row && <StatusText status={row.status} />}
          {data.Status === 'pending' && <QueuePlace job={named} />}
          {summary.data?.Paused && <StatusText status={{ word: 'children paused', tone: 'off', reason: '' }} />}
          <span>{data.Type}</span>
          {namespace !== 'default' && <span>namespace {namespace}</span>}
          {data.NodePool !== 'default' && <span>pool {data.NodePool}</span>}
          <span>
            version {data.Version}, submitted <Time at={time(data.SubmitTime)} />
          </span>
          {data.ParentID && (
            <span>
              launched by <a href={href(to.job(data.ParentID, namespace))}>{data.ParentID}</a> as{' '}
              <span class="mono">{data.ID.slice(data.ParentID.length + 1)}</span>
            </span>
          )}
        </>
      }
      actions={
        <>
          {data.Periodic && !data.Stop && (
            <Action icon="play" denied={submit} onClick={() => launchNow(named)}>
              Run now
            </Action>
          )}
          {data.ParameterizedJob && !data.Dispatched && !data.Stop && (
            <Action
              icon="play"
              denied={missingCapability('dispatch-job', namespace)}
              href={href(to.job(id, namespace, 'dispatch'))}
            >
              Dispatch
            </Action>
          )}
          {data.Dispatched && data.ParentID && (
            <Action
              icon="restart"
              denied={missingCapability('dispatch-job', namespace)}
              href={href(`${to.job(data.ParentID, namespace, 'dispatch')}?like=${encodeURIComponent(id)}`)}
            >
              Run again
            </Action>
          )}
          {!parent && (
            <Action
              icon="logs"
              shortcut="l"
              href={href(to.job(id, namespace, 'logs'))}
              denied={missingCapability('read-logs', namespace)}
            >
              Logs
            </Action>
          )}
          {works && noTerminal !== undefined && (
            <Action icon="terminal" shortcut="x" href={href(to.exec(id, namespace, group))} denied={noTerminal}>
              Terminal
            </Action>
          )}
          <Action icon="edit" shortcut="e" href={href(to.edit(id, namespace))} denied={submit}>
            Edit
          </Action>
          {works && (
            <Action
              icon="restart"
              denied={missingCapability('alloc-lifecycle', namespace)}
              onClick={() => restartJob(named, running + retrying)}
            >
              Restart
            </Action>
          )}
          {data.Stop ? (
            <Action icon="play" kind="main" denied={submit} onClick={() => startJob(data)}>
              Start
            </Action>
          ) : (
            <Action icon="stop" denied={missingToCancelOrRerun(namespace)} onClick={() => stopJob(named, running)}>
              Stop
            </Action>
          )}
          <Menu icon="more" label="More actions" items={more} />
        </>
      }
    >
      <Tabs
        label="Job sections"
        tabs={tabs.map((one) => ({
          text: one.text,
          href: href(to.job(id, namespace, one.name === first ? '' : one.name)),
          current: one === current,
        }))}
      />
      <Body
        job={data}
        row={row}
        allocations={allocations.data ?? []}
        allocationsTotal={allocations.response?.total ?? allocations.data?.length ?? 0}
        allocationsKnown={!!allocations.data || !!allocations.error}
        place={group ? { ...place, tab: 'group', item: group } : place}
      />
    </Page>
  );
}

interface FindJobNamespaceProps {
  id: string;
  namespace: string;
  place: Place;
}

/** Handles a link without a namespace by redirecting to the only job with that name. */
function FindJobNamespace({ id, namespace, place }: FindJobNamespaceProps) {
  const { data } = useRead<JobListStub[]>('/v1/jobs', { namespace: '*', prefix: id, include_children: true });
  const found = (data ?? []).filter((one) => one.ID === id);
  const target = (one: JobListStub) => to.job(id, one.Namespace, place.tab === 'group' ? '' : place.tab, place.item);
  const only = found.length === 1 && !place.namespace && !param('namespace') ? found[0] : undefined;
  const goal = only && target(only);
  const logs = useRetainedLogs(data && found.length === 0 ? { job: id, namespace } : undefined);
  const files = usePurgedJobOutputs(data && found.length === 0 ? id : '', namespace);
  useEffect(() => {
    if (goal) go(goal, 'replace');
  }, [goal]);
  if (!data || goal) {
    return null;
  }
  return (
    <>
      <Empty title={`There is no job ${id} in namespace ${namespace}`}>
        {found.length > 0 ? (
          <p>
            A job with this name exists in{' '}
            {found.map((one, at) => (
              <Fragment key={one.Namespace}>
                {at > 0 && ', '}
                <a href={href(target(one))}>namespace {one.Namespace}</a>
              </Fragment>
            ))}
            .
          </p>
        ) : (
          <>
            <p>Check the name. The job may also have been purged.</p>
            <Action href={href('/ui/jobs')}>All jobs</Action>
          </>
        )}
      </Empty>
      <RetainedLogs logs={logs ?? []} />
      {files.length > 0 && (
        <Section title="Output files">
          <OutputFiles job={{ ID: id, Namespace: namespace }} files={files} several />
        </Section>
      )}
    </>
  );
}
