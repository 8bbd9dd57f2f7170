import { useRead } from '../../data/read';
import type { ACLPolicyListStub, ACLRole } from '../../data/types';
import { href } from '../../location';
import { TextField } from '../../parts/field';
import { Action } from '../../parts/small';
import type { Column } from '../../parts/table';
import { to } from '../../router';
import { ObjectForm } from '../shared/object_form';
import { type AdministrationProps, type EditProps, MultiChoiceField, ObjectList, ObjectPage } from './object';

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

export default function Roles({ id, isNew }: AdministrationProps) {
  return id || isNew ? <One id={id} /> : <List />;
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

const One = ({ id }: { id: string }) => (
  <ObjectPage<ACLRole>
    kind="roles"
    noun="role"
    list="roles"
    id={id}
    route="/v1/acl/role"
    effect="Tokens with this role immediately lose the capabilities that it grants."
    actions={
      <Action icon="plus" href={href(`${to.create('tokens')}?role=${id}`)}>
        Token with this role
      </Action>
    }
  >
    {(edit) => <Edit {...edit} />}
  </ObjectPage>
);

function Edit(edit: EditProps<ACLRole>) {
  const policies = useRead<ACLPolicyListStub[]>('/v1/acl/policies').data;
  return (
    <ObjectForm
      {...edit}
      valuesOf={(one) => ({ Name: one?.Name ?? '', Description: one?.Description ?? '', Policies: policiesOf(one) })}
      request={({ Name, Description, Policies }, base) => {
        // The servers reject a policy that was deleted.
        const left = Policies.filter((name) => policies?.some((one) => one.Name === name) ?? true);
        if (left.length === 0) throw new Error('A role needs at least one policy.');
        return [
          base ? `/v1/acl/role/${base.ID}` : '/v1/acl/role',
          { ID: base?.ID, Name: Name.trim(), Description, Policies: left.map((one) => ({ Name: one })) },
        ];
      }}
    >
      {(field) => (
        <>
          <TextField {...field('Name')} required mono />
          <TextField {...field('Description')} />
          <MultiChoiceField
            {...field('Policies')}
            options={policies}
            none={<a href={href(to.create('policies'))}>Create a policy first</a>}
          />
        </>
      )}
    </ObjectForm>
  );
}
