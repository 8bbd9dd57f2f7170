// Shows a job's submitted source or its full JSON definition.
import { useRead } from '../../data/read';
import type { JobSubmission } from '../../data/types';
import { param, setParams } from '../../location';
import { variableValues } from '../../logic/editing/variable_values';
import { copyText } from '../../parts/copy';
import { Action } from '../../parts/small';
import type { JobTabProps } from './tab';
import './definition.css';

export default function JobDefinition({ job }: JobTabProps) {
  const { data, error } = useRead<JobSubmission>(`/v1/job/${encodeURIComponent(job.ID)}/submission`, {
    namespace: job.Namespace,
    version: job.Version,
  });
  const json = param('format') === 'json' || (!data && !!error);
  const text = json ? JSON.stringify(job, null, 2) : (data?.Source ?? '');
  const variables = variableValues(text, data?.VariableFlags, data?.Variables);
  return (
    <section class="definition">
      <div class="row">
        {data && (
          <span class="switch">
            <Action kind="quiet" pressed={!json} onClick={() => setParams({ format: '' })}>
              As submitted
            </Action>
            <Action kind="quiet" pressed={json} onClick={() => setParams({ format: 'json' })}>
              Full definition
            </Action>
          </span>
        )}
        {error && <span class="dim">The source of this version was not stored.</span>}
        <span class="grow" />
        <Action kind="quiet" icon="copy" onClick={() => copyText(text, 'Copied the definition')}>
          Copy
        </Action>
      </div>
      <pre class="source" tabIndex={0}>
        {text}
      </pre>
      {!json && variables && (
        <>
          <h2>Variables</h2>
          <pre class="source" tabIndex={0}>
            {variables}
          </pre>
        </>
      )}
    </section>
  );
}
