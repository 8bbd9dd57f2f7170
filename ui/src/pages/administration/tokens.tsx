import { useState } from 'preact/hooks';
import { useRead } from '../../data/read';
import type { ACLPolicyListStub, ACLRole, ACLToken, ACLTokenListStub } from '../../data/types';
import { href, param } from '../../location';
import { short, time } from '../../logic/format';
import { copyText } from '../../parts/copy';
import { CheckField, ChoiceField, TextField } from '../../parts/field';
import { Page, Section } from '../../parts/page';
import { Secret } from '../../parts/secret';
import { Action, Id, now, Time } from '../../parts/small';
import type { Column } from '../../parts/table';
import { to } from '../../router';
import { ObjectForm } from '../shared/object_form';
import { type AdministrationProps, type EditProps, MultiChoiceField, ObjectList, ObjectPage } from './object';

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

export default function Tokens({ id, isNew }: AdministrationProps) {
  return id || isNew ? <One id={id} /> : <List />;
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

function One({ id }: { id: string }) {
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
  return (
    <ObjectPage<ACLToken>
      kind="tokens"
      noun="token"
      list="tokens"
      id={id}
      route="/v1/acl/token"
      effect="Requests that use this token will be denied."
      below={(token) => (
        <>
          <span>{token.Type}</span>
          <span>
            created <Time at={time(token.CreateTime)} />
          </span>
          <span>
            expires <Expiry token={token} />
          </span>
          <Id id={token.AccessorID} />
        </>
      )}
    >
      {(edit) => (
        <>
          {edit.stored?.SecretID && (
            <Section title="Secret">
              <p class="row">
                <Secret name="secret" value={edit.stored.SecretID} />
              </p>
            </Section>
          )}
          <Edit {...edit} created={setMade} />
        </>
      )}
    </ObjectPage>
  );
}

const TYPES: [string, string][] = [
  ['client', 'limited by policies and roles'],
  ['management', 'full access (management token)'],
];

function Edit({ created, ...edit }: EditProps<ACLToken> & { created: (token: ACLToken) => void }) {
  const policies = useRead<ACLPolicyListStub[]>('/v1/acl/policies').data;
  const roles = useRead<ACLRole[]>('/v1/acl/roles').data;
  const isNew = !edit.stored;
  return (
    <ObjectForm
      {...edit}
      action={isNew ? 'Create' : 'Save'}
      valuesOf={(one) => ({
        Name: one?.Name ?? '',
        Permissions: one?.Type ?? 'client',
        Lifetime: one ? `${one.ExpirationTTL}` : '24h',
        Policies: one ? (one.Policies ?? []) : [param('policy')].filter(Boolean),
        Roles: one ? (one.Roles ?? []).map((role) => role.ID) : [param('role')].filter(Boolean),
        'Valid in all regions': !!one?.Global,
      })}
      done={(saved) => (saved && isNew ? created(saved.body) : edit.done())}
      request={(values, base) => {
        // The servers reject a role that was deleted.
        const left = values.Roles.filter((id) => roles?.some((one) => one.ID === id) ?? true);
        const client = values.Permissions === 'client';
        if (client && values.Policies.length + left.length === 0) {
          throw new Error('Select a policy or a role. Without one, the token has no permissions.');
        }
        return [
          base ? `/v1/acl/token/${base.AccessorID}` : '/v1/acl/token',
          {
            AccessorID: base?.AccessorID,
            Name: values.Name,
            Type: values.Permissions,
            Policies: client ? values.Policies : null,
            Roles: client ? left.map((ID) => ({ ID })) : null,
            Global: values['Valid in all regions'],
            ExpirationTTL: values.Lifetime.trim(),
          },
        ];
      }}
    >
      {(field, values) => (
        <>
          <TextField {...field('Name')} hint="The user or program that will use this token." />
          {isNew && <ChoiceField {...field('Permissions')} options={TYPES} />}
          {isNew && (
            <TextField
              {...field('Lifetime')}
              mono
              hint="At most 24h, unless you raise acl.token_max_expiration_ttl. If empty, the token lasts until it is deleted."
            />
          )}
          {values.Permissions === 'client' && (
            <>
              <MultiChoiceField
                {...field('Policies')}
                options={policies}
                none={<a href={href(to.create('policies'))}>Create a policy first</a>}
              />
              {(!!roles?.length || values.Roles.length > 0) && (
                <MultiChoiceField {...field('Roles')} options={roles} none="" />
              )}
            </>
          )}
          {isNew && <CheckField {...field('Valid in all regions')} />}
        </>
      )}
    </ObjectForm>
  );
}
