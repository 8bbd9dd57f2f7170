// A job's versions, with diffs and revert buttons.
import { useState } from 'preact/hooks';
import { write } from '../../data/client';
import { usePermissions } from '../../data/permissions';
import { useRead } from '../../data/read';
import type { Deployment, Job } from '../../data/types';
import { href, param, setParams } from '../../location';
import { diffLines } from '../../logic/editing/diff';
import { time } from '../../logic/format';
import { Diff } from '../../parts/diff';
import { Form, FormEnd, TextField } from '../../parts/field';
import { Menu } from '../../parts/menu';
import { Problem } from '../../parts/page';
import { Action, Time } from '../../parts/small';
import { to } from '../../router';
import { LastError } from '../shared/verdict';
import { askToRevert, type VersionsResponse } from './releases';
import type { JobTabProps } from './tab';
import './versions.css';

export default function JobVersions({ job, row }: JobTabProps) {
  const { missingCapability } = usePermissions();
  const [naming, setNaming] = useState<number | undefined>();
  /** The version to compare with, or "" for each version's predecessor. */
  const against = param('against');
  const { data, error, refresh } = useRead<VersionsResponse>(
    `/v1/job/${encodeURIComponent(job.ID)}/versions`,
    { namespace: job.Namespace, diffs: true, diff_version: against },
    { topics: ['Job'], owner: job.ID },
  );
  const deployments = useRead<Deployment[]>(
    `/v1/job/${encodeURIComponent(job.ID)}/deployments`,
    { namespace: job.Namespace },
    { topics: ['Deployment'], owner: job.ID },
  ).data;
  const verdict = row?.job.Verdict;
  if (!data) {
    return <Problem error={error} what="the job's versions" />;
  }
  const compared = data.Versions.find((one) => String(one.Version) === against);
  return (
    <>
      {data.Versions.length > 2 && (
        <div>
          <Menu
            text={compared ? `Compared with version ${against}` : 'Compared with the previous version'}
            label="Compared with"
            kind="quiet"
            items={[
              { text: 'the previous version', checked: !compared, onClick: () => setParams({ against: '' }) },
              ...data.Versions.map((one) => ({
                text: `version ${one.Version}${one.VersionTag ? `, ${one.VersionTag.Name}` : ''}`,
                checked: one === compared,
                onClick: () => setParams({ against: String(one.Version) }),
              })),
            ]}
          />
        </div>
      )}
      <ol class="versions">
        {data.Versions.map((one, at) => {
          const diff = data.Diffs?.[at];
          const judged = verdict?.JobVersion === one.Version && verdict;
          const failed =
            !one.Stable && deployments?.some((its) => its.JobVersion === one.Version && its.Status === 'failed');
          return (
            <li key={one.Version}>
              <div>
                <b>Version {one.Version}</b>
                {one.VersionTag && <span class="version-tag">{one.VersionTag.Name}</span>}
                {one.Stable && <span class="good-word">stable</span>}
                {judged && <span class={`${judged.Tone}-word`}>{judged.Word}</span>}
                {failed && !judged && <span class="bad-word">deployment failed</span>}
                {one.Stop && <span class="dim">stopped</span>}
                <span class="dim">
                  <Time at={time(one.SubmitTime)} />
                </span>
                <span class="grow" />
                <Action
                  kind="quiet"
                  denied={missingCapability('submit-job', job.Namespace)}
                  href={href(to.edit(job.ID, job.Namespace, one.Version))}
                >
                  Edit as a new version
                </Action>
                <Action
                  kind="quiet"
                  denied={missingCapability('submit-job', job.Namespace)}
                  onClick={() => setNaming(naming === one.Version ? undefined : one.Version)}
                >
                  {one.VersionTag ? 'Change tag' : 'Tag'}
                </Action>
                {/* Reverting to a stopped version would stop the job, and it otherwise equals its predecessor. */}
                {at > 0 && !one.Stop && (
                  <Action
                    icon="restart"
                    denied={missingCapability('submit-job', job.Namespace)}
                    onClick={() => askToRevert(one, job.Version, `Revert to version ${one.Version}?`, 'Revert')}
                  >
                    Revert to this
                  </Action>
                )}
              </div>
              {judged && (
                <p class={`reasons ${judged.Tone}`}>
                  <span>{judged.Reason}</span>
                  <LastError verdict={judged} />
                </p>
              )}
              {naming === one.Version && (
                <TagForm job={job} version={one} done={() => setNaming(undefined)} changed={refresh} />
              )}
              {one === compared ? (
                <p class="dim">The other versions are compared with this one.</p>
              ) : diff ? (
                <Diff lines={diffLines(diff)} />
              ) : (
                <p class="dim">This is the oldest retained version.</p>
              )}
            </li>
          );
        })}
      </ol>
    </>
  );
}

interface TagFormProps {
  job: Job;
  version: Job;
  done: () => void;
  changed: () => void;
}

/** Edits a version's tag. Tagged versions are never garbage-collected. */
function TagForm({ job, version, done, changed }: TagFormProps) {
  const before = version.VersionTag;
  const [name, setName] = useState(before?.Name ?? '');
  const [about, setAbout] = useState(before?.Description ?? '');
  // A version has one tag, so writing another replaces it in one step.
  const change = async (tag: string, method: 'PUT' | 'DELETE') => {
    await write(`/v1/job/${encodeURIComponent(job.ID)}/versions/${encodeURIComponent(tag)}/tag`, {
      method,
      query: { namespace: job.Namespace },
      body: { Version: version.Version, Description: about },
    });
    done();
    changed();
  };
  return (
    <Form
      onSubmit={() => change(name.trim(), 'PUT')}
      end={
        <FormEnd cancel={done}>
          {before && <Action onClick={() => change(before.Name, 'DELETE')}>Remove the tag</Action>}
        </FormEnd>
      }
    >
      <TextField
        label="Tag"
        value={name}
        onInput={setName}
        required
        mono
        hint="Tagged versions are never garbage-collected."
      />
      <TextField label="Description" value={about} onInput={setAbout} />
    </Form>
  );
}
