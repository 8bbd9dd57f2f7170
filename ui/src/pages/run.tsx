// The job editor. A job must be planned before it can run.
import { useEffect, useMemo, useRef, useState } from 'preact/hooks';
import { registerPlanned } from '../data/actions';
import { ApiError, DRAFT_PREFIX, token } from '../data/client';
import {
  canResume,
  isJson,
  type JobPlan,
  type Parsed,
  parseJob,
  planJob,
  type Source,
  submissionOf,
} from '../data/job_text';
import { missingVariableCapability, namespaceFor, usePermissions } from '../data/permissions';
import { useRead } from '../data/read';
import type { Job, JobListStub, JobSubmission } from '../data/types';
import { go, param, setParams } from '../location';
import { copyOf, sharedName } from '../logic/editing/copy';
import { keepDeployed, keepUnedited } from '../logic/editing/deployed';
import { variableValues } from '../logic/editing/variable_values';
import { plural } from '../logic/format';
import { opensOnItems } from '../logic/job_items';
import type { Finding } from '../parts/editor';
import { StatusIcon } from '../parts/icon';
import { lazyPart } from '../parts/lazy';
import { Menu } from '../parts/menu';
import { notify } from '../parts/notice';
import { Page } from '../parts/page';
import { saveAs } from '../parts/save';
import { Action } from '../parts/small';
import { to } from '../router';
import './run.css';
import { Command } from './run/command';
import { Plan } from './run/plan';
import { saveTemplate, templatePath, useBuiltIn, useTemplates } from './run/templates';

const Editor = lazyPart(() => import('../parts/editor'));

const PARSE_MS = 400;
const LEADER_CHECKED_MS = 2000;
const CHANGED =
  'The job was changed while you were editing. The plan below compares your file with the current version.';

/** `index` is the modify index of the job that the edit began with. */
type Draft = Source & { index?: number | undefined };

// The draft survives a reload and an expired sign-in, but not signing out.
const draftKey = (of: string): string => DRAFT_PREFIX + of;
function draftOf(of: string): Draft | undefined {
  try {
    const kept = localStorage.getItem(draftKey(of));
    return kept ? (JSON.parse(kept) as Draft) : undefined;
  } catch {
    return undefined;
  }
}
function saveDraft(of: string, source: Draft | undefined): void {
  try {
    if (source) localStorage.setItem(draftKey(of), JSON.stringify(source));
    else localStorage.removeItem(draftKey(of));
  } catch {}
}

export default function RunPage() {
  const [resets, setResets] = useState(0);
  return <Editing key={resets} reopen={() => setResets(resets + 1)} />;
}

function Editing({ reopen }: { reopen: () => void }) {
  const edited = param('edit');
  const copied = param('copy');
  const template = param('template');
  const from = edited || copied;
  const namespace = param('namespace') || 'default';
  const older = param('version');
  const key = from ? `${edited ? 'edit' : 'copy'} ${from}@${namespace}${older && ` ${older}`}` : 'new';
  const [begun] = useState(() => ({ draft: draftOf(key) }));
  const [source, setSource] = useState<Source>(begun.draft ?? { text: '', variables: '' });
  const [content, setContent] = useState({ text: source.text });
  const latest = useRef(source);
  /** Replaces the editor's content. */
  const load = (whole: Source) => {
    latest.current = whole;
    setSource(whole);
    setContent({ text: whole.text });
  };
  const [original, setOriginal] = useState<Source | undefined>();
  const [plain, setPlain] = useState(!from);

  // An existing job opens with its source, or with its JSON definition if it has no source.
  const url = `/v1/job/${encodeURIComponent(from)}`;
  const [opened] = useState(() => ({ since: Date.now(), reset: true }));
  const newest = useRead<Job>(from && !older ? url : '', { namespace }, opened);
  const versions = useRead<{ Versions: Job[] }>(from && older ? `${url}/versions` : '', { namespace }, opened);
  const definition = older ? versions.data?.Versions.find((one) => String(one.Version) === older) : newest.data;
  const version = definition?.Version;
  const submission = useRead<JobSubmission>(
    version === undefined ? '' : `${url}/submission`,
    { namespace, version },
    opened,
  );
  useEffect(() => {
    const sent = submission.data;
    const found: Source | undefined = sent
      ? { text: sent.Source, variables: variableValues(sent.Source, sent.VariableFlags, sent.Variables) }
      : submission.error && definition && { text: JSON.stringify({ Job: definition }, null, 2), variables: '' };
    if (found && !original) {
      const text = copied && definition ? copyOf(found.text, definition) : found.text;
      const whole = { text, variables: found.variables };
      setOriginal(whole);
      if (!begun.draft) load(whole);
      setPlain(true);
    }
  }, [submission.data, submission.error, definition, original, copied, begun]);

  const chosen = [...useBuiltIn(), ...useTemplates()].find((one) => one.name === template);
  useEffect(() => {
    if (chosen) {
      load({ text: chosen.text, variables: '' });
      setParams({ template: '' });
    }
  }, [chosen]);

  const reset = () => {
    saveDraft(key, undefined);
    reopen();
  };
  const shownIndex = (older ? versions.data?.Versions[0] : newest.data)?.JobModifyIndex;
  // A draft without an index may be of any version.
  const index = begun.draft ? (begun.draft.index ?? -1) : shownIndex;
  const complete = async (job: Job): Promise<Job> => {
    const shared = copied && definition && sharedName(job, definition);
    if (shared)
      throw new Error(`${copied} also has ${shared}, so the copy would get its requests. Change that name first.`);
    if (!edited || !original || job.ID !== definition?.ID) return job;
    const unedited = (await parseJob(original, new AbortController().signal, namespace)).job;
    return keepDeployed(unedited ? keepUnedited(job, definition, unedited) : job, definition, original.text);
  };
  const noCommand = usePermissions().missingCapability('submit-job', 'default');
  const command = param('kind') === 'command' && !noCommand;
  const title = edited
    ? `Edit ${edited}${older && `, from version ${older}`}`
    : copied
      ? `Copy of ${copied}`
      : 'Run a job';
  const change = (next: Partial<Source>) => {
    const whole = { ...latest.current, ...next };
    latest.current = whole;
    setSource(whole);
    saveDraft(
      key,
      whole.text.trim() && fullSource(whole) !== (original && fullSource(original)) ? { ...whole, index } : undefined,
    );
  };
  return (
    <Page
      title={title}
      below={
        begun.draft && (
          <>
            This is your draft.
            <Action kind="quiet" onClick={reset}>
              {from ? 'Load the current version' : 'Start over'}
            </Action>
          </>
        )
      }
      actions={
        !from && (
          <span class="switch">
            <Action kind="quiet" pressed={!command} onClick={() => setParams({ kind: '' })}>
              Job file
            </Action>
            <Action kind="quiet" pressed={command} denied={noCommand} onClick={() => setParams({ kind: 'command' })}>
              Single command
            </Action>
          </span>
        )
      }
    >
      {command ? (
        <Command />
      ) : (
        plain && (
          <Write
            source={source}
            newest={() => latest.current}
            content={content}
            change={change}
            load={(text) => load({ ...source, text })}
            complete={complete}
            expected={(job) =>
              !from ? undefined : edited && job.ID === edited && (job.Namespace || 'default') === namespace ? index : 0
            }
            reset={reset}
            edited={edited}
            done={() => saveDraft(key, undefined)}
          />
        )
      )}
    </Page>
  );
}

interface WriteProps {
  source: Source;
  /** Returns the current source, including input since the last render. */
  newest: () => Source;
  content: { text: string };
  change: (next: Partial<Source>) => void;
  load: (text: string) => void;
  /** Adds to a parsed job what its source does not hold. */
  complete: (job: Job) => Promise<Job>;
  /** Returns the modify index that the stored job must have: 0 if there must be none, or undefined for any. */
  expected: (job: Job) => number | undefined;
  reset: () => void;
  edited: string;
  done: () => void;
}

const fullSource = (source: Source) => `${source.text}\n${source.variables}`;

function Write({ source, newest, content, change, load, complete, expected, reset, edited, done }: WriteProps) {
  const { missingCapability, canRead, permissions } = usePermissions();
  // A token that cannot submit jobs may still be able to parse them.
  const checks = missingCapability('submit-job') ? 'parse-job' : 'submit-job';
  const checked = canRead(checks);
  const asked = namespaceFor(permissions, checks, param('namespace') || 'default');
  const [parsed, setParsed] = useState<Parsed>({ job: undefined, findings: [] });
  const [plan, setPlan] = useState<{ response: JobPlan; job: Job; of: string } | undefined>();
  const [problem, setProblem] = useState<{ text: string; at: number; passes: boolean } | undefined>();
  const fail = (error: Error) => {
    const passes = (error instanceof ApiError && error.status === 0) || error.message.includes('No cluster leader');
    setProblem({ text: error.message, at: Date.now(), passes });
  };
  // Show a connection or leader error only until the cluster has recovered.
  const leader = useRead<string>(problem?.passes ? '/v1/status/leader' : '', {}, { every: LEADER_CHECKED_MS });
  const passed = !!problem?.passes && !!leader.data && leader.at > problem.at;
  useEffect(() => {
    if (passed) setProblem(undefined);
  }, [passed]);
  /** The index of a stored job that the user has chosen to overwrite. */
  const [accepted, setAccepted] = useState(-1);
  const [jump, setJump] = useState<{ line: number; column: number } | undefined>();
  const side = useRef<HTMLDivElement>(null);
  const text = fullSource(source);
  const empty = source.text.trim() === '';

  // biome-ignore lint/correctness/useExhaustiveDependencies: `text` covers the source, and a new token retries
  useEffect(() => {
    setProblem(undefined);
    if (empty || !checked) {
      setParsed({ job: undefined, findings: [] });
      return;
    }
    const stop = new AbortController();
    const timer = setTimeout(() => {
      parseJob(source, stop.signal, asked).then(setParsed, (error: Error) => {
        if (!stop.signal.aborted) fail(error);
      });
    }, PARSE_MS);
    return () => {
      clearTimeout(timer);
      stop.abort();
    };
  }, [text, token.value, asked, checked]);

  const findings = useMemo(
    () =>
      parsed.findings.map(
        (one): Finding => ({
          line: one.Line,
          column: one.Column,
          endLine: one.EndLine,
          endColumn: one.EndColumn,
          severity: one.Severity === 'warning' ? 'warning' : 'error',
          text: [one.Summary, one.Detail].filter(Boolean).join(': '),
        }),
      ),
    [parsed],
  );
  const hasErrors = findings.some((one) => one.severity === 'error');
  const job = parsed.job;
  const current = plan?.of === text ? plan : undefined;
  const namespace = job?.Namespace || 'default';
  const denied = missingCapability('submit-job', job ? namespace : '*');

  // The Plan button disappears, so focus the plan. The next Tab stop is Run.
  useEffect(() => {
    if (plan && document.activeElement === document.body) side.current?.focus({ preventScroll: true });
  }, [plan]);

  const makePlan = async () => {
    // The editor's shortcut also calls this, and bypasses the disabled button.
    if (denied) {
      notify({ tone: 'off', text: `Your token lacks ${denied}` });
      return;
    }
    setProblem(undefined);
    // Include input that has not been rendered yet.
    const planned = newest();
    // Discard the result if the source changed during the request.
    const isNewest = () => fullSource(newest()) === fullSource(planned);
    try {
      const now = await parseJob(planned, new AbortController().signal, asked);
      if (!isNewest()) {
        return;
      }
      setParsed(now);
      if (now.job && !now.findings.some((one) => one.Severity !== 'warning')) {
        const whole = await complete(now.job);
        setPlan({ response: await planJob(whole), job: whole, of: fullSource(planned) });
      }
    } catch (error) {
      if (isNewest()) fail(error as Error);
    }
  };

  const run = async (resume: boolean) => {
    if (!current) {
      return;
    }
    try {
      const submission = submissionOf(source, !!edited);
      if (!(await registerPlanned(current.job, current.response, resume, 'was registered', submission))) return;
      done();
      go(to.job(current.job.ID, namespace));
    } catch (error) {
      const isConflict = (error as Error).message.includes('Enforcing job modify index');
      if (isConflict) await makePlan();
      if (!isConflict || expected(current.job) === undefined) fail(isConflict ? new Error(CHANGED) : (error as Error));
    }
  };
  const stands = current?.response.JobModifyIndex;
  const wanted = current && expected(current.job);
  const isConflict = wanted !== undefined && stands !== wanted && stands !== accepted;
  const resume = current?.response.Resume;
  const hasItems = !!current && opensOnItems(current.job);

  return (
    <div class={`write ${empty ? 'empty-yet' : ''}`}>
      <div class="write-text">
        <Tools source={source} load={load} job={job} />
        <div class="editor-place">
          <Editor
            content={content}
            label="Job file"
            onChange={(next) => change({ text: next })}
            findings={findings}
            jump={jump}
            onRun={makePlan}
          />
        </div>
        <p class="dim leaves">
          <kbd>Esc</kbd>, then <kbd>Tab</kbd> leaves the editor
        </p>
        <details class="variables" open={source.variables !== ''}>
          <summary>Variable values</summary>
          <textarea
            class="input mono"
            rows={4}
            aria-label="Variable values"
            placeholder={'image = "shop:2"'}
            value={source.variables}
            onInput={(event) => change({ variables: event.currentTarget.value })}
          />
        </details>
      </div>
      <div class="write-side" aria-live="polite" ref={side} tabIndex={-1}>
        {empty && (
          <TemplatePicker
            choose={(chosen, byKeyboard) => {
              load(chosen);
              if (byKeyboard) setJump({ line: 1, column: 1 });
            }}
          />
        )}
        {/* Messages appear below the buttons, so that the buttons do not move during a click. */}
        {/* Plan is also available before parsing or after an error, and parses the file again. */}
        {!empty && !current && (
          <div class="row">
            <Action kind="main" denied={denied} onClick={makePlan}>
              Plan
            </Action>
            <span class="dim">
              {hasErrors ? 'fix the errors below first' : 'previews the changes without applying them'}
            </span>
          </div>
        )}
        {current && isConflict && (
          <>
            <div class="row">
              <Action kind="danger" onClick={() => setAccepted(stands ?? -1)}>
                Overwrite with mine
              </Action>
              {wanted !== 0 && <Action onClick={reset}>Discard my changes</Action>}
            </div>
            <p class="problem" role="alert">
              {wanted === 0
                ? `The job ${current.job.ID} already exists. The plan below compares it with your file.`
                : CHANGED}
            </p>
          </>
        )}
        {current && !isConflict && canResume(resume) && (
          <div class="row">
            <Action kind={hasItems ? 'main' : ''} icon="play" denied={denied} onClick={() => run(true)}>
              {hasItems ? 'Run unfinished items' : `Continue from ${resume.Steps[0]}`}
            </Action>
            <span class="dim">
              keeps the results of {resume.KeptSteps.join(', ') || plural(resume.KeptItems, 'item')}
              {!hasItems && `, and runs ${resume.Steps.join(', ')}`}
            </span>
          </div>
        )}
        {current && !isConflict && (
          <div class="row">
            <Action
              kind={hasItems && canResume(resume) ? '' : 'main'}
              icon="play"
              denied={denied}
              onClick={() => run(false)}
            >
              {hasItems && canResume(resume) ? 'Run all items' : 'Run'}
            </Action>
            <span class="dim">applies the plan below</span>
          </div>
        )}
        {problem && <p class="problem">{problem.text}</p>}
        {findings.length > 0 && (
          <ul class="findings" aria-label="Diagnostics">
            {findings.map((one) => (
              <li key={`${one.line}${one.column}${one.text}`}>
                <StatusIcon tone={one.severity === 'error' ? 'bad' : 'wait'} />
                {one.line > 0 ? (
                  <button type="button" onClick={() => setJump({ line: one.line, column: one.column })}>
                    <span class="dim number">
                      Line {one.line}, column {one.column}
                    </span>
                    <span>{one.text}</span>
                  </button>
                ) : (
                  <span>{one.text}</span>
                )}
              </li>
            ))}
          </ul>
        )}
        {!empty && !hasErrors && !current && !edited && job && !denied && (
          <NameInUse id={job.ID} namespace={namespace} />
        )}
        {current && !hasErrors && <Plan response={current.response} shownWarnings={findings.map((one) => one.text)} />}
      </div>
    </div>
  );
}

/** Warns that a job with this name already exists. */
function NameInUse({ id, namespace }: { id: string; namespace: string }) {
  const { data } = useRead<JobListStub[]>(id ? '/v1/jobs' : '', { namespace, prefix: id, per_page: 20 });
  return data?.some((one) => one.ID === id) ? (
    <p class="note">
      <StatusIcon tone="wait" /> <b>{id}</b> exists in namespace {namespace}: running this file creates a new version.
    </p>
  ) : null;
}

/** The template picker. `byKeyboard` tells the caller to move the focus, because the button disappears. */
function TemplatePicker({ choose }: { choose: (text: string, byKeyboard: boolean) => void }) {
  const templates = useBuiltIn();
  return (
    <div class="begin">
      <h2>Start from a template</h2>
      <ul>
        {templates.map((one) => (
          <li key={one.name}>
            <button type="button" onClick={(event) => choose(one.text, event.detail === 0)}>
              <b>{one.title}</b>
              <span class="dim">{one.about}</span>
            </button>
          </li>
        ))}
      </ul>
      <p class="dim">Or write, paste, or drop a file into the editor.</p>
    </div>
  );
}

function Tools({ source, load, job }: { source: Source; load: (text: string) => void; job: Job | undefined }) {
  const file = useRef<HTMLInputElement>(null);
  const templates = [...useBuiltIn(), ...useTemplates()];
  const { permissions } = usePermissions();
  const name = job?.ID || 'template';
  const read = async (given: File | undefined) => {
    if (given) {
      load(await given.text());
    }
  };
  const save = () =>
    saveAs(
      `${job?.ID.replaceAll('/', '-') || 'job'}.nomad.${isJson(source.text) ? 'json' : 'hcl'}`,
      new Blob([source.text], { type: 'text/plain' }),
    );
  return (
    <div class="row">
      <Menu
        text="Templates"
        label="Start from a template"
        kind="quiet"
        items={templates.map((one) => ({
          text: one.title,
          onClick: () => load(one.text),
        }))}
      />
      <Action kind="quiet" icon="file" onClick={() => file.current?.click()}>
        Open file
      </Action>
      <input
        ref={file}
        type="file"
        hidden
        accept=".hcl,.nomad,.json,.txt"
        onChange={(event) => void read(event.currentTarget.files?.[0])}
      />
      {source.text.trim() && (
        <>
          <Action kind="quiet" icon="download" onClick={save}>
            Download
          </Action>
          <Action
            kind="quiet"
            denied={missingVariableCapability(permissions, 'write', 'default', templatePath(name))}
            onClick={() => saveTemplate(name, source.text)}
          >
            Save as template
          </Action>
        </>
      )}
    </div>
  );
}
