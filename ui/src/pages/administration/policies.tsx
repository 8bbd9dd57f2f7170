import { useState } from 'preact/hooks';
import { api } from '../../data/client';
import { useRead } from '../../data/read';
import type { ACLPolicy, ACLPolicyListStub, ACLRole, ACLTokenListStub } from '../../data/types';
import { go, href } from '../../location';
import { plural } from '../../logic/format';
import { Form, FormEnd, TextField } from '../../parts/field';
import { notify } from '../../parts/notice';
import { Page } from '../../parts/page';
import { Action } from '../../parts/small';
import type { Column } from '../../parts/table';
import { to } from '../../router';
import { removeObject } from '../shared/remove';
import { useUnsaved } from '../shared/unsaved';
import { NoObject, ObjectList } from './object';
import type { AdministrationProps } from './props';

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

export default function Policies({ id }: AdministrationProps) {
  return id ? <Policy name={id} /> : <List />;
}

function List() {
  const read = useRead<ACLPolicyListStub[]>('/v1/acl/policies', {}, { topics: ['ACLPolicy'], every: 15_000 });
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

function Policy({ name }: { name: string }) {
  const isNew = name === 'new';
  const read = useRead<ACLPolicy>(isNew ? '' : `/v1/acl/policy/${encodeURIComponent(name)}`, {}, {});
  const tokens = useRead<ACLTokenListStub[]>(isNew ? '' : '/v1/acl/tokens', {}, {});
  const roles = useRead<ACLRole[]>(isNew ? '' : '/v1/acl/roles', {}, {});
  if (isNew) {
    return (
      <Page title="New policy">
        <Edit policy={undefined} />
      </Page>
    );
  }
  const policy = read.data;
  if (!policy) {
    return <NoObject read={read} id={name} kind="policies" noun="policy" />;
  }
  const used = [
    plural((tokens.data ?? []).filter((one) => one.Policies?.includes(name)).length, 'token'),
    plural((roles.data ?? []).filter((one) => one.Policies?.some((link) => link.Name === name)).length, 'role'),
  ];
  return (
    <Page
      title={name}
      below={
        <>
          {tokens.data && roles.data && <span>used by {used.join(' and ')}</span>}
          <a href={href(to.administration('policies'))}>All policies</a>
        </>
      }
      actions={
        <>
          <Action icon="plus" href={href(`${to.administration('tokens', 'new')}?policy=${encodeURIComponent(name)}`)}>
            Token with this policy
          </Action>
          <Action
            kind="danger"
            onClick={() =>
              void removeObject({
                name,
                effect: `${used.join(' and ')} immediately lose the capabilities that this policy grants.`,
                url: `/v1/acl/policy/${encodeURIComponent(name)}`,
                back: to.administration('policies'),
              })
            }
          >
            Delete
          </Action>
        </>
      }
    >
      <Edit key={policy.ModifyIndex} policy={policy} />
    </Page>
  );
}

function Edit({ policy }: { policy: ACLPolicy | undefined }) {
  const [name, setName] = useState('');
  const [description, setDescription] = useState(policy?.Description ?? '');
  const [rules, setRules] = useState(policy?.Rules ?? EXAMPLE);
  const [error, setError] = useState('');
  const settled = useUnsaved(rules !== (policy?.Rules ?? EXAMPLE) || description !== (policy?.Description ?? ''));
  const save = async () => {
    const Name = policy?.Name ?? name.trim();
    try {
      await api(`/v1/acl/policy/${encodeURIComponent(Name)}`, {
        method: 'PUT',
        body: { Name, Description: description, Rules: rules, JobACL: policy?.JobACL ?? null },
        ...(policy ? { query: { cas: policy.ModifyIndex } } : {}),
      });
      notify({ tone: 'good', text: `${Name} was saved` });
      settled();
      go(to.administration('policies'));
    } catch (reason) {
      setError((reason as Error).message);
    }
  };
  return (
    <Form onSubmit={() => void save()}>
      {!policy && <TextField label="Name" value={name} onInput={setName} required mono />}
      <TextField label="Description" value={description} onInput={setDescription} />
      <TextField
        label="Rules"
        value={rules}
        onInput={setRules}
        mono
        rows={Math.min(30, rules.split('\n').length + 2)}
        hint="The rules are validated when you save them."
      />
      <FormEnd
        error={error}
        cancel={() => {
          settled();
          go(to.administration('policies'));
        }}
      />
    </Form>
  );
}
