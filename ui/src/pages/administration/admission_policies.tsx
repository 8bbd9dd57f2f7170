import { useState } from 'preact/hooks';
import { api } from '../../data/client';
import { useRead } from '../../data/read';
import type { SentinelPolicy, SentinelPolicyListStub } from '../../data/types';
import { go, href } from '../../location';
import { ChoiceField, Form, FormEnd, TextField } from '../../parts/field';
import { notify } from '../../parts/notice';
import { Page } from '../../parts/page';
import { Action } from '../../parts/small';
import type { Column } from '../../parts/table';
import { to } from '../../router';
import { removeObject } from '../shared/remove';
import { useUnsaved } from '../shared/unsaved';
import { NoObject, ObjectList } from './object';
import type { AdministrationProps } from './props';

const KIND = 'sentinel-policies';

const EXAMPLE = `# No group of a job runs more than ten allocations.
main = rule {
  all job.task_groups as group {
    group.count <= 10
  }
}
`;

const SCOPES: [string, string][] = [
  ['submit-job', 'jobs'],
  ['submit-host-volume', 'host volumes'],
  ['submit-csi-volume', 'CSI volumes'],
];

const LEVELS: [string, string][] = [
  ['advisory', 'warns'],
  ['soft-mandatory', 'rejects, unless overridden'],
  ['hard-mandatory', 'rejects'],
];

const labelOf = (words: [string, string][], value: string) => words.find(([name]) => name === value)?.[1] ?? value;

const COLUMNS: Column<SentinelPolicyListStub>[] = [
  {
    id: 'name',
    title: 'Name',
    width: '26%',
    sort: (one) => one.Name,
    cell: (one) => <a href={href(to.administration(KIND, one.Name))}>{one.Name}</a>,
  },
  { id: 'scope', title: 'Scope', width: '14%', cell: (one) => labelOf(SCOPES, one.Scope) },
  { id: 'level', title: 'Enforcement', width: '24%', cell: (one) => labelOf(LEVELS, one.EnforcementLevel) },
  { id: 'description', title: 'Description', cell: (one) => one.Description },
];

export default function AdmissionPolicies({ id }: AdministrationProps) {
  return id ? <Policy name={id} /> : <List />;
}

function List() {
  const read = useRead<SentinelPolicyListStub[]>('/v1/sentinel/policies', {}, { every: 15_000 });
  return (
    <ObjectList
      kind={KIND}
      title="Admission policies"
      noun="policy"
      read={read}
      columns={COLUMNS}
      idOf={(one) => one.Name}
      textOf={(one) => [one.Name, one.Description]}
      // The servers do not report this permission, and check it on submission.
      needs=""
      empty={<p>An admission policy, written in Sentinel, restricts the jobs and volumes that any user can submit.</p>}
    />
  );
}

function Policy({ name }: { name: string }) {
  const isNew = name === 'new';
  const read = useRead<SentinelPolicy>(isNew ? '' : `/v1/sentinel/policy/${encodeURIComponent(name)}`, {}, {});
  if (isNew) {
    return (
      <Page title="New admission policy">
        <Edit policy={undefined} />
      </Page>
    );
  }
  const policy = read.data;
  if (!policy) {
    return <NoObject read={read} id={name} kind={KIND} noun="policy" />;
  }
  return (
    <Page
      title={name}
      below={<a href={href(to.administration(KIND))}>All admission policies</a>}
      actions={
        <Action
          kind="danger"
          onClick={() =>
            void removeObject({
              name,
              effect: 'Jobs and volumes will no longer be checked against this policy.',
              url: `/v1/sentinel/policy/${encodeURIComponent(name)}`,
              back: to.administration(KIND),
            })
          }
        >
          Delete
        </Action>
      }
    >
      <Edit key={policy.ModifyIndex} policy={policy} />
    </Page>
  );
}

function Edit({ policy }: { policy: SentinelPolicy | undefined }) {
  const [name, setName] = useState('');
  const [description, setDescription] = useState(policy?.Description ?? '');
  const [scope, setScope] = useState(policy?.Scope ?? 'submit-job');
  const [level, setLevel] = useState(policy?.EnforcementLevel ?? 'advisory');
  const [text, setText] = useState(policy?.Policy ?? EXAMPLE);
  const [error, setError] = useState('');
  const settled = useUnsaved(text !== (policy?.Policy ?? EXAMPLE) || description !== (policy?.Description ?? ''));
  const save = async () => {
    const Name = policy?.Name ?? name.trim();
    try {
      await api(`/v1/sentinel/policy/${encodeURIComponent(Name)}`, {
        method: 'PUT',
        body: { Name, Description: description, Scope: scope, EnforcementLevel: level, Policy: text },
      });
      notify({ tone: 'good', text: `${Name} was saved` });
      settled();
      go(to.administration(KIND));
    } catch (reason) {
      setError((reason as Error).message);
    }
  };
  return (
    <Form onSubmit={() => void save()}>
      {!policy && <TextField label="Name" value={name} onInput={setName} required mono />}
      <TextField label="Description" value={description} onInput={setDescription} />
      <ChoiceField label="Scope" value={scope} options={SCOPES} onChange={setScope} />
      <ChoiceField label="Enforcement" value={level} options={LEVELS} onChange={setLevel} />
      <TextField
        label="Policy"
        value={text}
        onInput={setText}
        mono
        rows={Math.min(30, text.split('\n').length + 2)}
        hint="The policy is validated when you save it."
      />
      <FormEnd
        error={error}
        cancel={() => {
          settled();
          go(to.administration(KIND));
        }}
      />
    </Form>
  );
}
