import { useRead } from '../../data/read';
import type { SentinelPolicy, SentinelPolicyListStub } from '../../data/types';
import { href } from '../../location';
import { ChoiceField, TextField } from '../../parts/field';
import type { Column } from '../../parts/table';
import { to } from '../../router';
import { ObjectForm } from '../shared/object_form';
import { type AdministrationProps, type EditProps, ObjectList, ObjectPage } from './object';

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

export default function AdmissionPolicies({ id, isNew }: AdministrationProps) {
  return id || isNew ? <One id={id} /> : <List />;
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

const One = ({ id }: { id: string }) => (
  <ObjectPage<SentinelPolicy>
    kind={KIND}
    noun="admission policy"
    list="admission policies"
    id={id}
    route="/v1/sentinel/policy"
    effect="Jobs and volumes will no longer be checked against this policy."
  >
    {(edit) => <Edit {...edit} />}
  </ObjectPage>
);

const Edit = (edit: EditProps<SentinelPolicy>) => (
  <ObjectForm
    {...edit}
    valuesOf={(one) => ({
      Name: one?.Name ?? '',
      Description: one?.Description ?? '',
      Scope: one?.Scope ?? 'submit-job',
      Enforcement: one?.EnforcementLevel ?? 'advisory',
      Policy: one?.Policy ?? EXAMPLE,
    })}
    request={({ Name, Enforcement, ...rest }) => [
      `/v1/sentinel/policy/${encodeURIComponent(Name.trim())}`,
      { ...rest, EnforcementLevel: Enforcement },
    ]}
  >
    {(field, values) => (
      <>
        {!edit.stored && <TextField {...field('Name')} required mono />}
        <TextField {...field('Description')} />
        <ChoiceField {...field('Scope')} options={SCOPES} />
        <ChoiceField {...field('Enforcement')} options={LEVELS} />
        <TextField
          {...field('Policy')}
          mono
          rows={Math.min(30, values.Policy.split('\n').length + 2)}
          hint="The policy is validated when you save it."
        />
      </>
    )}
  </ObjectForm>
);
