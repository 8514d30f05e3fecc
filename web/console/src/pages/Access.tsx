// SPDX-License-Identifier: GPL-2.0-or-later
// Rights, API tokens, sessions and the directory.
import { Button, Code, CopyButton } from '@mantine/core';
import { KeyRound, LogOut, Pencil, Plus, Trash2, Users } from 'lucide-react';
import { change } from '../api/actions';
import { tagsOf, type Inventory } from '../api/inventory';
import { useCall } from '../api/queries';
import { ROLES } from '../api/rights';
import type { Grant } from '../api/types';
import { t } from '../i18n';
import { wordLabel } from '../i18n/labels';
import { compare, list, yesNo } from '../lib/format';
import { toPieces } from '../lib/text';
import { DataTable } from '../ui/DataTable';
import { closeDialog, dialogsAbout, Form, type FormProps } from '../ui/dialogs';
import { checkName } from '../ui/Fields';
import { propose } from '../ui/findings';
import { Card, Facts, IconTool, Tool } from '../ui/parts';
import { Empty, Loaded, Notice } from '../ui/states';

const { confirm, openDialog, openForm } = dialogsAbout('access.md');

const words = (values: string[]) => values.map((value) => ({ value, label: wordLabel(value) }));
const scopeArgs = (scope: string, name?: string) => ({
  [scope]: scope === 'cluster' ? true : name,
});
const scopeLabel = ({ scope, name }: Grant) =>
  scope === 'cluster' ? wordLabel(scope) : `${wordLabel(scope)} ${name ?? ''}`;

function useGroups() {
  const { data } = useCall('grant.groups', {}, { costly: true });
  const suggestions = data?.map(({ group }) => group).sort(compare) ?? [];
  const isKnown = (group: string) =>
    suggestions.includes(group.includes('@') ? group.toLowerCase() : group);
  const warn = (list: string) => {
    const name = data && list.split(/\s*,\s*/).find((group) => group && !isKnown(group));
    return name && t('This host does not know {name} yet. Check the spelling.', { name });
  };
  return { suggestions, warn };
}

function GrantForm({ inventory: { guests, zones } }: { inventory: Inventory }) {
  const groups = useGroups();
  const names: Record<string, string[]> = {
    tag: guests.flatMap(tagsOf),
    guest: guests.map((guest) => guest.name),
    zone: zones,
  };
  const roles: Record<string, string> = {
    viewer: t('Sees guests, but changes nothing'),
    operator: t('Also starts, stops and migrates guests, and uses their screens'),
    owner: t('Also creates, changes and deletes guests'),
    administrator: t('Also manages hosts, storage, backups and rights'),
  };
  const form: FormProps = {
    action: t('Grant role'),
    fields: ({ scope = 'tag', role = 'viewer' }) => [
      {
        key: 'group',
        label: t('Group'),
        help: t('GROUP@DOMAIN, a local GROUP, or user:NAME'),
        ...groups,
        required: true,
      },
      { key: 'role', label: t('Role'), choices: words(ROLES), help: roles[role] },
      {
        key: 'scope',
        label: t('Applies to'),
        choices: words(['tag', 'guest', 'zone', 'cluster']),
        half: true,
      },
      {
        key: 'name',
        label: t('Name'),
        suggestions: names[scope] ?? [],
        compare: (tag, { group = '' }) =>
          scope === 'tag' ? propose('grant.add', { group, role, tag }, 'tag') : undefined,
        required: true,
        hidden: scope === 'cluster',
        half: true,
      },
    ],
    submit: ({ group = '', role = '', scope = '', name }) =>
      change('grant.add', { group, role, ...scopeArgs(scope, name) }),
  };
  return <Form {...form} />;
}

const addGrant = (inventory: Inventory) =>
  openDialog(t('Grant role'), <GrantForm inventory={inventory} />);

export function Rights({ inventory }: { inventory: Inventory }) {
  const remove = (grant: Grant) =>
    confirm(t('Revoke'), `${grant.group} · ${wordLabel(grant.role)} · ${scopeLabel(grant)}`, () =>
      change('grant.remove', {
        group: grant.group,
        ...scopeArgs(grant.scope, grant.uuid ?? grant.name),
      }),
    );
  return (
    <Card>
      <Loaded from={useCall('grant.list', {})}>
        {({ grants }) => (
          <DataTable
            rows={grants}
            file="rights"
            rowKey={(_, index) => String(index)}
            empty={<Empty icon={Users} title={t('No roles are granted')} />}
            tools={<Tool icon={Plus} label={t('Grant role')} onClick={() => addGrant(inventory)} />}
            columns={(column) => [
              column.text(t('Group'), (one) => one.group),
              column.text(t('Role'), (one) => wordLabel(one.role)),
              column.text(t('Applies to'), scopeLabel),
            ]}
            rowTools={(one) => (
              <IconTool icon={Trash2} label={t('Revoke')} onClick={() => remove(one)} />
            )}
          />
        )}
      </Loaded>
    </Card>
  );
}

function showSecret(token: string) {
  openDialog(
    t('New token'),
    <div className="column">
      <Notice color="yellow">{t('Copy the token now. It is not shown again.')}</Notice>
      <Code p="xs" className="message">
        {token}
      </Code>
      <div className="row end">
        <CopyButton value={token}>
          {({ copied, copy }) => (
            <Button variant="default" onClick={copy}>
              {copied ? t('Copied') : t('Copy')}
            </Button>
          )}
        </CopyButton>
        <Button onClick={closeDialog}>{t('Close')}</Button>
      </div>
    </div>,
  );
}

function TokenForm() {
  const groups = useGroups();
  const form: FormProps = {
    action: t('Create'),
    fields: [
      { key: 'name', label: t('Name'), required: true, check: checkName, half: true },
      { key: 'expires', label: t('Valid for'), initial: '90d', half: true },
      {
        key: 'role',
        label: t('Role on the cluster'),
        choices: [{ value: '', label: t('None') }, ...words(ROLES)],
        half: true,
      },
      { key: 'groups', label: t('Groups'), help: t('Separated by commas'), ...groups, half: true },
    ],
    submit: ({ name = '', ...values }) =>
      change('token.create', { ...values, name }).then(({ token }) => showSecret(token)),
  };
  return <Form {...form} />;
}

const createToken = () => openDialog(t('New token'), <TokenForm />);

export function Tokens() {
  const revoke = (name: string) =>
    confirm(t('Revoke'), t('Programs that use the token {name} lose access.', { name }), () =>
      change('token.revoke', { name }),
    );
  return (
    <Card
      title={t('API tokens')}
      actions={<Tool icon={Plus} label={t('New token')} onClick={createToken} />}
    >
      <Loaded from={useCall('token.list', {})}>
        {({ tokens }) => (
          <DataTable
            rows={tokens}
            rowKey={(one) => one.name}
            empty={
              <Empty
                icon={KeyRound}
                title={t('No API tokens')}
                text={t('Scripts and Prometheus use a token instead of a password.')}
              />
            }
            columns={(column) => [
              column.text(t('Name'), (one) =>
                one.disabled ? `${one.name} (${t('Disabled')})` : one.name,
              ),
              column.text(t('Role on the cluster'), (one) =>
                one.role && one.role !== 'none' ? wordLabel(one.role) : null,
              ),
              column.text(t('Groups'), (one) => list(one.groups)),
              column.text(t('User'), (one) => one.created_by),
              column.time(t('Created'), (one) => one.created_ms),
              column.time(t('Expires'), (one) => one.expires_ms),
            ]}
            rowTools={({ name }) => (
              <IconTool icon={Trash2} label={t('Revoke')} onClick={() => revoke(name)} />
            )}
          />
        )}
      </Loaded>
    </Card>
  );
}

export function Sessions() {
  const revoke = (user: string) =>
    confirm(t('Log out'), t('End all sessions of {user}?', { user }), () =>
      change('session.revoke', { user }),
    );
  return (
    <Card title={t('Sessions')}>
      <Loaded from={useCall('session.list', {})}>
        {({ sessions }) => (
          <DataTable
            rows={sessions}
            rowKey={(_, index) => String(index)}
            empty={<Empty title={t('No records')} />}
            columns={(column) => [
              column.text(t('User'), (one) => one.user),
              column.text(t('Address'), (one) => one.source),
              column.text(t('Host'), (one) => one.host),
              column.time(t('Started'), (one) => one.started_ms),
              column.time(t('Expires'), (one) => one.expires_ms),
            ]}
            rowTools={({ user }) => (
              <IconTool icon={LogOut} label={t('Log out')} onClick={() => revoke(user)} />
            )}
          />
        )}
      </Loaded>
    </Card>
  );
}

export function Directory() {
  const query = useCall('directory.show', {});
  const { configured, domain, servers: urls = [], has_ca: hasCa } = query.data ?? {};
  const servers = [urls].flat().join(',');
  const edit = () =>
    openForm('Active Directory', {
      action: t('Save'),
      fields: [
        {
          key: 'domain',
          label: t('Domain'),
          placeholder: 'example.org',
          initial: domain,
          required: true,
        },
        {
          key: 'servers',
          label: t('Domain controllers'),
          placeholder: 'ldaps://dc1.example.org',
          help: t('Separated by commas'),
          initial: servers,
          required: true,
        },
        {
          key: 'ca',
          label: t('CA certificate'),
          kind: 'lines',
          help: t('In PEM format. Without one, the CAs of the system are trusted.'),
          required: hasCa,
        },
      ],
      submit: ({ ca, domain = '', servers = '' }) =>
        change('directory.set', { domain, servers, ca_pem: ca ? toPieces(ca) : undefined }),
    });
  const remove = () =>
    confirm(t('Remove'), t('Domain users can no longer log in.'), () =>
      change('directory.remove', {}),
    );
  return (
    <Card
      title="Active Directory"
      actions={
        <>
          <Tool icon={Pencil} label={t('Edit')} onClick={edit} />
          {configured && <Tool icon={Trash2} label={t('Remove')} onClick={remove} />}
        </>
      }
    >
      <Loaded from={query}>
        {() =>
          configured ? (
            <Facts
              rows={[
                [t('Domain'), domain],
                [t('Domain controllers'), servers],
                [t('CA certificate'), yesNo(hasCa)],
              ]}
            />
          ) : (
            <Empty
              icon={Users}
              title={t('No directory')}
              text={t('Only local accounts can log in.')}
            />
          )
        }
      </Loaded>
    </Card>
  );
}
