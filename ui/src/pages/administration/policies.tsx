import { useRead } from '../../data/read';
import type { ACLPolicy, ACLPolicyListStub, ACLRole, ACLTokenListStub } from '../../data/types';
import { href } from '../../location';
import { plural } from '../../logic/format';
import { TextField } from '../../parts/field';
import { Action } from '../../parts/small';
import type { Column } from '../../parts/table';
import { to } from '../../router';
import { ObjectForm } from '../shared/object_form';
import { type AdministrationProps, type EditProps, ObjectList, ObjectPage } from './object';

const EXAMPLE = `# May look at everything in namespace "shop", and run jobs there.
namespace "shop" {
  policy       = "read"
  capabilities = ["submit-job", "dispatch-job", "read-logs", "alloc-exec"]

  variables {
    path "nomad/jobs/*" {
      capabilities = ["read", "list"]
    }
  }
}

node {
  policy = "read"
}
`;

const COLUMNS: Column<ACLPolicyListStub>[] = [
  {
    id: 'name',
    title: 'Name',
    width: '28%',
    sort: (one) => one.Name,
    cell: (one) => <a href={href(to.administration('policies', one.Name))}>{one.Name}</a>,
  },
  { id: 'description', title: 'Description', cell: (one) => one.Description },
  {
    id: 'job',
    title: 'Workload',
    width: '26%',
    cell: (one) =>
      one.JobACL && (
        <span>
          {[one.JobACL.JobID, one.JobACL.Group, one.JobACL.Task].filter(Boolean).join(' / ') ||
            `namespace ${one.JobACL.Namespace}`}
        </span>
      ),
  },
];

export default function Policies({ id, isNew }: AdministrationProps) {
  return id || isNew ? <One id={id} /> : <List />;
}

function List() {
  const read = useRead<ACLPolicyListStub[]>('/v1/acl/policies', {}, { every: 15_000 });
  return (
    <ObjectList
      kind="policies"
      title="Policies"
      noun="policy"
      read={read}
      columns={COLUMNS}
      idOf={(one) => one.Name}
      textOf={(one) => [one.Name, one.Description]}
      needs="management"
      empty={<p>A policy grants capabilities to tokens. Without policies, only management tokens have access.</p>}
    />
  );
}

function One({ id }: { id: string }) {
  const tokens = useRead<ACLTokenListStub[]>(id && '/v1/acl/tokens').data;
  const roles = useRead<ACLRole[]>(id && '/v1/acl/roles').data;
  const used = [
    plural((tokens ?? []).filter((one) => one.Policies?.includes(id)).length, 'token'),
    plural((roles ?? []).filter((one) => one.Policies?.some((link) => link.Name === id)).length, 'role'),
  ].join(' and ');
  return (
    <ObjectPage<ACLPolicy>
      kind="policies"
      noun="policy"
      list="policies"
      id={id}
      route="/v1/acl/policy"
      effect={`${used} immediately lose the capabilities that this policy grants.`}
      below={() => tokens && roles && <span>used by {used}</span>}
      actions={
        <Action icon="plus" href={href(`${to.create('tokens')}?policy=${encodeURIComponent(id)}`)}>
          Token with this policy
        </Action>
      }
    >
      {(edit) => <Edit {...edit} />}
    </ObjectPage>
  );
}

const Edit = (edit: EditProps<ACLPolicy>) => (
  <ObjectForm
    {...edit}
    valuesOf={(one) => ({ Name: one?.Name ?? '', Description: one?.Description ?? '', Rules: one?.Rules ?? EXAMPLE })}
    request={(values, base) => [
      `/v1/acl/policy/${encodeURIComponent(values.Name.trim())}`,
      { ...values, Name: values.Name.trim(), JobACL: base?.JobACL ?? null },
    ]}
  >
    {(field, values) => (
      <>
        {!edit.stored && <TextField {...field('Name')} required mono />}
        <TextField {...field('Description')} />
        <TextField
          {...field('Rules')}
          mono
          rows={Math.min(30, values.Rules.split('\n').length + 2)}
          hint="The rules are validated when you save them."
        />
      </>
    )}
  </ObjectForm>
);
