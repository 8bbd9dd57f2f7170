import { useState } from 'preact/hooks';
import { api } from '../../data/client';
import { useRead } from '../../data/read';
import type { ACLPolicyListStub, ACLRole, ACLToken, ACLTokenListStub } from '../../data/types';
import { go, href, param } from '../../location';
import { short, time } from '../../logic/format';
import { copyText } from '../../parts/copy';
import { CheckField, ChoiceField, Form, FormEnd, TextField } from '../../parts/field';
import { notify } from '../../parts/notice';
import { Page, Section } from '../../parts/page';
import { Secret } from '../../parts/secret';
import { Action, Id, now, Time } from '../../parts/small';
import type { Column } from '../../parts/table';
import { to } from '../../router';
import { removeObject } from '../shared/remove';
import { useUnsaved } from '../shared/unsaved';
import { MultiChoiceField, NoObject, ObjectList } from './object';
import type { AdministrationProps } from './props';

const grants = (one: ACLTokenListStub): string =>
  one.Type === 'management'
    ? 'everything'
    : [...(one.Roles ?? []).map((role) => `role ${role.Name}`), ...(one.Policies ?? [])].join(', ') || 'nothing';

const Expiry = ({ token }: { token: Pick<ACLToken, 'ExpirationTime'> }) => {
  const at = time(token.ExpirationTime);
  return at && at < now.value ? <span class="bad-word">expired</span> : <Time at={at} never="never" />;
};

const COLUMNS: Column<ACLTokenListStub>[] = [
  {
    id: 'name',
    title: 'Name',
    width: '28%',
    sort: (one) => one.Name,
    cell: (one) => (
      <a href={href(to.administration('tokens', one.AccessorID))}>{one.Name || `token ${short(one.AccessorID)}`}</a>
    ),
  },
  { id: 'grants', title: 'Permissions', sort: grants, cell: (one) => <span title={grants(one)}>{grants(one)}</span> },
  {
    id: 'created',
    title: 'Created',
    width: '110px',
    sort: (one) => time(one.CreateTime),
    descending: true,
    cell: (one) => <Time at={time(one.CreateTime)} />,
  },
  {
    id: 'expires',
    title: 'Expires',
    width: '110px',
    sort: (one) => time(one.ExpirationTime) || Number.POSITIVE_INFINITY,
    cell: (one) => <Expiry token={one} />,
  },
  {
    id: 'accessor',
    title: 'Accessor',
    width: '100px',
    align: 'right',
    wideOnly: true,
    cell: (one) => <Id id={one.AccessorID} />,
  },
];

export default function Tokens({ id }: AdministrationProps) {
  return id ? <Token id={id} /> : <List />;
}

function List() {
  const read = useRead<ACLTokenListStub[]>('/v1/acl/tokens', {}, { every: 15_000 });
  return (
    <ObjectList
      kind="tokens"
      title="Tokens"
      noun="token"
      read={read}
      columns={COLUMNS}
      idOf={(one) => one.AccessorID}
      textOf={(one) => [one.Name, one.AccessorID, grants(one)]}
      needs="management"
      empty={<p>Users and programs authenticate with tokens.</p>}
    />
  );
}

function Token({ id }: { id: string }) {
  const isNew = id === 'new';
  const read = useRead<ACLToken>(isNew ? '' : `/v1/acl/token/${id}`, {}, {});
  const [made, setMade] = useState<ACLToken | undefined>();
  if (made) {
    return (
      <Page title={made.Name || 'New token'} below={<a href={href(to.administration('tokens'))}>All tokens</a>}>
        <Section title="Secret ID">
          <p>Anyone who has the secret can use this token. Share it only over a secure channel.</p>
          <p class="row">
            <code>{made.SecretID}</code>
            <Action icon="copy" onClick={() => copyText(made.SecretID)}>
              Copy
            </Action>
          </p>
        </Section>
      </Page>
    );
  }
  if (isNew) {
    return (
      <Page title="New token">
        <Edit token={undefined} done={setMade} />
      </Page>
    );
  }
  const token = read.data;
  if (!token) {
    return <NoObject read={read} id={id} kind="tokens" noun="token" />;
  }
  const name = token.Name || `token ${short(token.AccessorID)}`;
  return (
    <Page
      title={name}
      below={
        <>
          <span>{token.Type}</span>
          <span>
            created <Time at={time(token.CreateTime)} />
          </span>
          <span>
            expires <Expiry token={token} />
          </span>
          <Id id={token.AccessorID} />
          <a href={href(to.administration('tokens'))}>All tokens</a>
        </>
      }
      actions={
        <Action
          kind="danger"
          onClick={() =>
            void removeObject({
              name,
              effect: 'Requests that use this token will be denied.',
              url: `/v1/acl/token/${token.AccessorID}`,
              back: to.administration('tokens'),
            })
          }
        >
          Delete
        </Action>
      }
    >
      {token.SecretID && (
        <Section title="Secret">
          <p class="row">
            <Secret name="secret" value={token.SecretID} />
          </p>
        </Section>
      )}
      <Edit key={token.ModifyIndex} token={token} done={() => go(to.administration('tokens'))} />
    </Page>
  );
}

const LIFETIMES: [string, string][] = [
  ['', 'until it is deleted'],
  ['1h', '1 hour'],
  ['24h', '1 day'],
  ['168h', '1 week'],
  ['720h', '30 days'],
  ['8760h', '1 year'],
];

function Edit({ token, done }: { token: ACLToken | undefined; done: (saved: ACLToken) => void }) {
  const policies = useRead<ACLPolicyListStub[]>('/v1/acl/policies', {}, {});
  const roles = useRead<ACLRole[]>('/v1/acl/roles', {}, {});
  const [name, setName] = useState(token?.Name ?? '');
  const [type, setType] = useState(token?.Type ?? 'client');
  const [lifetime, setLifetime] = useState('24h');
  const [global, setGlobal] = useState(false);
  const [itsPolicies, setPolicies] = useState(token?.Policies ?? [param('policy')].filter(Boolean));
  const [itsRoles, setRoles] = useState(token?.Roles?.map((one) => one.ID) ?? [param('role')].filter(Boolean));
  const [error, setError] = useState('');
  const settled = useUnsaved(name !== (token?.Name ?? ''));
  const save = async () => {
    if (type === 'client' && itsPolicies.length + itsRoles.length === 0) {
      setError('Select a policy or a role. Without one, the token has no permissions.');
      return;
    }
    const client = type === 'client';
    const body = {
      Name: name,
      Type: type,
      Policies: client ? itsPolicies : null,
      Roles: client ? itsRoles.map((ID) => ({ ID })) : null,
      ...(token
        ? { AccessorID: token.AccessorID, SecretID: token.SecretID, Global: token.Global }
        : { Global: global, ...(lifetime ? { ExpirationTTL: lifetime } : {}) }),
    };
    try {
      const response = await api<ACLToken>(token ? `/v1/acl/token/${token.AccessorID}` : '/v1/acl/token', {
        method: 'PUT',
        body,
      });
      notify({ tone: 'good', text: `${name || 'The token'} was saved` });
      settled();
      done(response.body);
    } catch (reason) {
      setError((reason as Error).message);
    }
  };
  return (
    <Form onSubmit={() => void save()}>
      <TextField label="Name" value={name} onInput={setName} hint="The user or program that will use this token." />
      {!token && (
        <>
          <ChoiceField
            label="Permissions"
            value={type}
            options={[
              ['client', 'limited by policies and roles'],
              ['management', 'full access (management token)'],
            ]}
            onChange={setType}
          />
          <ChoiceField
            label="Lifetime"
            value={lifetime}
            options={LIFETIMES}
            onChange={setLifetime}
            hint="The maximum is 1 day, unless you raise acl.token_max_expiration_ttl."
          />
        </>
      )}
      {type === 'client' && (
        <>
          <MultiChoiceField
            title="Policies"
            options={(policies.data ?? []).map((one) => ({
              id: one.Name,
              name: one.Name,
              description: one.Description,
            }))}
            chosen={itsPolicies}
            onChange={setPolicies}
            none={<a href={href(to.administration('policies', 'new'))}>Create a policy first</a>}
          />
          {(roles.data?.length ?? 0) > 0 && (
            <MultiChoiceField
              title="Roles"
              options={(roles.data ?? []).map((one) => ({ id: one.ID, name: one.Name, description: one.Description }))}
              chosen={itsRoles}
              onChange={setRoles}
              none=""
            />
          )}
        </>
      )}
      {!token && <CheckField label="Valid in all regions" checked={global} onChange={setGlobal} />}
      <FormEnd
        error={error}
        action={token ? 'Save' : 'Create'}
        cancel={() => {
          settled();
          go(to.administration('tokens'));
        }}
      />
    </Form>
  );
}
