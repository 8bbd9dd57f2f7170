import { useState } from 'preact/hooks';
import { api } from '../../data/client';
import { useRead } from '../../data/read';
import type { ACLPolicyListStub, ACLRole } from '../../data/types';
import { go, href } from '../../location';
import { Form, FormEnd, TextField } from '../../parts/field';
import { notify } from '../../parts/notice';
import { Page } from '../../parts/page';
import { Action } from '../../parts/small';
import type { Column } from '../../parts/table';
import { to } from '../../router';
import { removeObject } from '../shared/remove';
import { useUnsaved } from '../shared/unsaved';
import { MultiChoiceField, NoObject, ObjectList } from './object';
import type { AdministrationProps } from './props';

const policiesOf = (role: ACLRole | undefined): string[] => (role?.Policies ?? []).map((one) => one.Name);

const COLUMNS: Column<ACLRole>[] = [
  {
    id: 'name',
    title: 'Name',
    width: '28%',
    sort: (one) => one.Name,
    cell: (one) => <a href={href(to.administration('roles', one.ID))}>{one.Name}</a>,
  },
  { id: 'policies', title: 'Policies', width: '36%', cell: (one) => policiesOf(one).join(', ') },
  { id: 'description', title: 'Description', cell: (one) => one.Description },
];

export default function Roles({ id }: AdministrationProps) {
  return id ? <Role id={id} /> : <List />;
}

function List() {
  const read = useRead<ACLRole[]>('/v1/acl/roles', {}, { every: 15_000 });
  return (
    <ObjectList
      kind="roles"
      title="Roles"
      noun="role"
      read={read}
      columns={COLUMNS}
      idOf={(one) => one.ID}
      textOf={(one) => [one.Name, one.Description, policiesOf(one)]}
      needs="management"
      empty={<p>A role is a named set of policies. Changes to a role apply to all tokens that have it.</p>}
    />
  );
}

function Role({ id }: { id: string }) {
  const isNew = id === 'new';
  const read = useRead<ACLRole>(isNew ? '' : `/v1/acl/role/${id}`, {}, {});
  if (isNew) {
    return (
      <Page title="New role">
        <Edit before={undefined} />
      </Page>
    );
  }
  const role = read.data;
  if (!role) {
    return <NoObject read={read} id={id} kind="roles" noun="role" />;
  }
  return (
    <Page
      title={role.Name}
      below={<a href={href(to.administration('roles'))}>All roles</a>}
      actions={
        <>
          <Action icon="plus" href={href(`${to.administration('tokens', 'new')}?role=${role.ID}`)}>
            Token with this role
          </Action>
          <Action
            kind="danger"
            onClick={() =>
              void removeObject({
                name: role.Name,
                effect: 'Tokens with this role immediately lose the capabilities that it grants.',
                url: `/v1/acl/role/${role.ID}`,
                back: to.administration('roles'),
              })
            }
          >
            Delete
          </Action>
        </>
      }
    >
      <Edit key={role.ModifyIndex} before={role} />
    </Page>
  );
}

function Edit({ before }: { before: ACLRole | undefined }) {
  const policies = useRead<ACLPolicyListStub[]>('/v1/acl/policies', {}, {});
  const [name, setName] = useState(before?.Name ?? '');
  const [description, setDescription] = useState(before?.Description ?? '');
  const [chosen, setChosen] = useState(policiesOf(before));
  const [error, setError] = useState('');
  const settled = useUnsaved(name !== (before?.Name ?? '') || chosen.join() !== policiesOf(before).join());
  const save = async () => {
    if (chosen.length === 0) {
      setError('A role needs at least one policy.');
      return;
    }
    try {
      await api(before ? `/v1/acl/role/${before.ID}` : '/v1/acl/role', {
        method: 'PUT',
        body: {
          ...(before ? { ID: before.ID } : {}),
          Name: name.trim(),
          Description: description,
          Policies: chosen.map((one) => ({ Name: one })),
        },
        ...(before ? { query: { cas: before.ModifyIndex } } : {}),
      });
      notify({ tone: 'good', text: `${name} was saved` });
      settled();
      go(to.administration('roles'));
    } catch (reason) {
      setError((reason as Error).message);
    }
  };
  return (
    <Form onSubmit={() => void save()}>
      <TextField label="Name" value={name} onInput={setName} required mono />
      <TextField label="Description" value={description} onInput={setDescription} />
      <MultiChoiceField
        title="Policies"
        options={(policies.data ?? []).map((one) => ({ id: one.Name, name: one.Name, description: one.Description }))}
        chosen={chosen}
        onChange={setChosen}
        none={<a href={href(to.administration('policies', 'new'))}>Create a policy first</a>}
      />
      <FormEnd
        error={error}
        cancel={() => {
          settled();
          go(to.administration('roles'));
        }}
      />
    </Form>
  );
}
