// Manages OIDC and JWT auth methods.
import type { ComponentChildren } from 'preact';
import { useState } from 'preact/hooks';
import { attempt } from '../../data/actions';
import { api } from '../../data/client';
import { useRead } from '../../data/read';
import type { ACLAuthMethod, ACLBindingRule, ACLRole } from '../../data/types';
import { go, href } from '../../location';
import { CheckField, ChoiceField, Form, FormEnd, TextField } from '../../parts/field';
import { notify } from '../../parts/notice';
import { Page, Section } from '../../parts/page';
import { Action } from '../../parts/small';
import { type Column, Table } from '../../parts/table';
import { to } from '../../router';
import { removeObject } from '../shared/remove';
import { useUnsaved } from '../shared/unsaved';
import { NoObject, ObjectList } from './object';
import type { AdministrationProps } from './props';

type Method = Pick<ACLAuthMethod, 'Name' | 'Type' | 'Default'>;

const COLUMNS: Column<Method>[] = [
  {
    id: 'name',
    title: 'Name',
    width: '30%',
    sort: (one) => one.Name,
    cell: (one) => <a href={href(to.administration('auth-methods', one.Name))}>{one.Name}</a>,
  },
  {
    id: 'type',
    title: 'Type',
    cell: (one) => (one.Type.toUpperCase() === 'OIDC' ? 'identity provider (OIDC)' : 'signed token (JWT)'),
  },
  { id: 'default', title: 'Default', cell: (one) => (one.Default ? 'yes' : '') },
];

export default function AuthMethods({ id }: AdministrationProps) {
  return id ? <One name={id} /> : <List />;
}

function List() {
  const read = useRead<Method[]>('/v1/acl/auth-methods', {}, { every: 15_000 });
  return (
    <ObjectList
      kind="auth-methods"
      title="Sign-in methods"
      noun="method"
      read={read}
      columns={COLUMNS}
      idOf={(one) => one.Name}
      textOf={(one) => [one.Name, one.Type]}
      needs="management"
      empty={<p>A sign-in method lets users sign in with their account at your identity provider.</p>}
    />
  );
}

function One({ name }: { name: string }) {
  const isNew = name === 'new';
  const url = `/v1/acl/auth-method/${encodeURIComponent(name)}`;
  const read = useRead<ACLAuthMethod>(isNew ? '' : url, {}, {});
  if (isNew) {
    return (
      <Page title="New sign-in method">
        <Edit method={undefined} />
      </Page>
    );
  }
  const method = read.data;
  if (!method) {
    return <NoObject read={read} id={name} kind="auth-methods" noun="sign-in method" />;
  }
  return (
    <Page
      title={name}
      below={<a href={href(to.administration('auth-methods'))}>All sign-in methods</a>}
      actions={
        <Action
          kind="danger"
          onClick={() =>
            void removeObject({
              name,
              effect: 'Users can no longer sign in with this method. Existing tokens remain valid until they expire.',
              url,
              back: to.administration('auth-methods'),
            })
          }
        >
          Delete
        </Action>
      }
    >
      <Rules method={name} />
      <Section title="Settings">
        <Edit key={method.ModifyIndex} method={method} />
      </Section>
    </Page>
  );
}

const GRANTS: [string, string][] = [
  ['role', 'a role'],
  ['policy', 'a policy'],
  ['management', 'full access (management)'],
];

/** Loads one binding rule, because the list returns only IDs. A method has few rules. */
function Rule({ id, show }: { id: string; show: (rule: ACLBindingRule) => ComponentChildren }) {
  const { data } = useRead<ACLBindingRule>(`/v1/acl/binding-rule/${id}`, {}, {});
  return <>{data && show(data)}</>;
}

function NewRule({ method, done }: { method: string; done: () => void }) {
  const [selector, setSelector] = useState('');
  const [type, setType] = useState('role');
  const [bound, setBound] = useState('');
  const [error, setError] = useState('');
  const named = type !== 'management';
  const { data } = useRead<Pick<ACLRole, 'Name'>[]>(
    named ? (type === 'role' ? '/v1/acl/roles' : '/v1/acl/policies') : '',
  );
  const choices = data?.map((one) => one.Name) ?? [];
  const chosen = choices.includes(bound) ? bound : (choices[0] ?? '');
  const save = async () => {
    try {
      await api('/v1/acl/binding-rule', {
        method: 'PUT',
        body: { AuthMethod: method, Selector: selector, BindType: type, BindName: named ? chosen : '' },
      });
      done();
    } catch (reason) {
      setError((reason as Error).message);
    }
  };
  return (
    <Form onSubmit={() => void save()}>
      <TextField
        label="Selector"
        value={selector}
        onInput={setSelector}
        mono
        placeholder={'"engineers" in list.groups'}
        hint="An expression over the mapped claims. Leave it empty to match all users."
      />
      <ChoiceField label="Grants" value={type} options={GRANTS} onChange={setType} />
      {named && (
        <ChoiceField
          label={type === 'role' ? 'Role' : 'Policy'}
          value={chosen}
          options={choices.map((one): [string, string] => [one, one])}
          onChange={setBound}
          required
          hint={
            data?.length === 0 &&
            (type === 'role' ? (
              <>
                There are no roles yet: <a href={href(to.administration('roles', 'new'))}>create one</a>, or choose a
                policy.
              </>
            ) : (
              <>
                There are no policies yet: <a href={href(to.administration('policies', 'new'))}>create one</a>.
              </>
            ))
          }
        />
      )}
      <FormEnd error={error} action="Add" cancel={done} />
    </Form>
  );
}

/** Lists a method's binding rules. A user who matches no rule cannot sign in. */
function Rules({ method }: { method: string }) {
  const read = useRead<ACLBindingRule[]>('/v1/acl/binding-rules', {}, {});
  const [adding, setAdding] = useState(false);
  const rules = (read.data ?? []).filter((one) => one.AuthMethod === method);
  const columns: Column<ACLBindingRule>[] = [
    {
      id: 'who',
      title: 'Selector',
      width: '50%',
      cell: ({ ID }) => (
        <Rule id={ID} show={({ Selector }) => (Selector ? <code title={Selector}>{Selector}</code> : 'all users')} />
      ),
    },
    {
      id: 'gets',
      title: 'Grants',
      cell: ({ ID }) => (
        <Rule
          id={ID}
          show={({ BindType, BindName }) => (BindType === 'management' ? 'everything' : `${BindType} ${BindName}`)}
        />
      ),
    },
    {
      id: 'remove',
      title: '',
      width: '100px',
      align: 'right',
      cell: (one) => (
        <Action
          kind="quiet"
          onClick={() =>
            void attempt('Removing the rule', 'The rule was removed', () =>
              api(`/v1/acl/binding-rule/${one.ID}`, { method: 'DELETE' }),
            ).then(() => read.refresh())
          }
        >
          Remove
        </Action>
      ),
    },
  ];
  return (
    <Section
      title="Binding rules"
      tools={
        !adding && (
          <Action icon="plus" kind="quiet" onClick={() => setAdding(true)}>
            Add a rule
          </Action>
        )
      }
    >
      {rules.length > 0 && (
        <Table name="rules" label="Rules" plain columns={columns} rows={rules} keyOf={(one) => one.ID} />
      )}
      {rules.length === 0 && !adding && read.data && (
        <p class="wait-word">
          Users cannot sign in with this method yet. Add a rule that grants them a role or policy.
        </p>
      )}
      {adding && (
        <NewRule
          method={method}
          done={() => {
            setAdding(false);
            read.refresh();
          }}
        />
      )}
    </Section>
  );
}

const toLines = (values: Record<string, string> | null | undefined): string =>
  Object.entries(values ?? {})
    .map(([from, name]) => `${from} = ${name}`)
    .join('\n');
const fromLines = (text: string): Record<string, string> =>
  Object.fromEntries(
    text
      .split('\n')
      .map((line) => line.split('=').map((one) => one.trim()))
      .flatMap(([from, name]): [string, string][] => (from && name ? [[from, name]] : [])),
  );
const toList = (text: string): string[] => text.split(/[\s,]+/).filter(Boolean);

function Edit({ method }: { method: ACLAuthMethod | undefined }) {
  const config = method?.Config;
  const [name, setName] = useState('');
  const [type, setType] = useState(method?.Type.toUpperCase() ?? 'OIDC');
  const [first, setFirst] = useState(method?.Default ?? false);
  const [lifetime, setLifetime] = useState(method?.MaxTokenTTL ?? '8h');
  const [discovery, setDiscovery] = useState(config?.OIDCDiscoveryURL ?? '');
  const [keys, setKeys] = useState(config?.JWKSURL ?? '');
  const [client, setClient] = useState(config?.OIDCClientID ?? '');
  const [secret, setSecret] = useState('');
  const [scopes, setScopes] = useState((config?.OIDCScopes ?? []).join(' '));
  const [audiences, setAudiences] = useState((config?.BoundAudiences ?? []).join(' '));
  const [returns, setReturns] = useState(
    config?.AllowedRedirectURIs?.join('\n') ??
      `${location.origin}${href('/ui/settings/tokens')}\nhttp://localhost:4649/oidc/callback`,
  );
  const [claims, setClaims] = useState(toLines(config?.ClaimMappings ?? { email: 'email' }));
  const [lists, setLists] = useState(toLines(config?.ListClaimMappings ?? { groups: 'groups' }));
  const [error, setError] = useState('');
  const settled = useUnsaved(name !== '');
  const oidc = type === 'OIDC';
  const save = async () => {
    const Name = method?.Name ?? name.trim();
    try {
      await api(method ? `/v1/acl/auth-method/${encodeURIComponent(Name)}` : '/v1/acl/auth-method', {
        method: 'PUT',
        body: {
          ...method,
          Name,
          Type: type,
          Default: first,
          MaxTokenTTL: lifetime,
          TokenLocality: method?.TokenLocality || 'local',
          Config: {
            ...config,
            BoundAudiences: toList(audiences),
            ClaimMappings: fromLines(claims),
            ListClaimMappings: fromLines(lists),
            ...(oidc
              ? {
                  OIDCDiscoveryURL: discovery.trim(),
                  OIDCClientID: client.trim(),
                  // Omitting the secret keeps the stored one.
                  ...(secret ? { OIDCClientSecret: secret } : {}),
                  OIDCScopes: toList(scopes),
                  AllowedRedirectURIs: toList(returns),
                }
              : { JWKSURL: keys.trim() }),
          },
        },
      });
      notify({ tone: 'good', text: `${Name} was saved` });
      settled();
      go(to.administration('auth-methods', Name));
    } catch (reason) {
      setError((reason as Error).message);
    }
  };
  return (
    <Form onSubmit={() => void save()}>
      {!method && (
        <>
          <TextField
            label="Name"
            value={name}
            onInput={setName}
            required
            mono
            hint="Shown on the button “Sign in with NAME”."
          />
          <ChoiceField
            label="Type"
            value={type}
            options={[
              ['OIDC', 'identity provider (OIDC)'],
              ['JWT', 'signed tokens for programs (JWT)'],
            ]}
            onChange={setType}
          />
        </>
      )}
      {oidc ? (
        <>
          <TextField
            label="Discovery URL"
            value={discovery}
            onInput={setDiscovery}
            required
            mono
            placeholder="https://id.example.com"
          />
          <TextField label="Client ID" value={client} onInput={setClient} required mono />
          <TextField
            label="Client secret"
            value={secret}
            onInput={setSecret}
            mono
            hint={method ? 'Leave this empty to keep the current secret.' : undefined}
          />
          <TextField label="Scopes" value={scopes} onInput={setScopes} mono placeholder="groups" />
          <TextField
            label="Allowed redirect URIs"
            value={returns}
            onInput={setReturns}
            rows={3}
            mono
            hint="The URIs of the web interface and the CLI. Register them with the provider too."
          />
        </>
      ) : (
        <TextField
          label="JWKS URL"
          value={keys}
          onInput={setKeys}
          mono
          placeholder="https://id.example.com/.well-known/jwks.json"
        />
      )}
      <TextField
        label="Audiences"
        value={audiences}
        onInput={setAudiences}
        mono
        hint="Only tokens for these audiences are accepted."
      />
      <TextField
        label="Claims"
        value={claims}
        onInput={setClaims}
        rows={2}
        mono
        hint="Write CLAIM = NAME. Binding rules refer to the claim as value.NAME."
      />
      <TextField label="List claims" value={lists} onInput={setLists} rows={2} mono hint="list.NAME" />
      <TextField label="Session lifetime" value={lifetime} onInput={setLifetime} mono placeholder="8h" />
      <CheckField label="Use as the default method" checked={first} onChange={setFirst} />
      <FormEnd
        error={error}
        cancel={() => {
          settled();
          go(to.administration('auth-methods'));
        }}
      />
    </Form>
  );
}
