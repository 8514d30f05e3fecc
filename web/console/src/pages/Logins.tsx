// SPDX-License-Identifier: GPL-2.0-or-later
// The administration of single sign-on and of the second factor.
import { Pencil, ShieldCheck, Trash2, UserPlus } from 'lucide-react';
import { change } from '../api/actions';
import { useCall } from '../api/queries';
import { redirectUri } from '../api/sso';
import type { Sso } from '../api/types';
import { openCommand } from '../commands/dialog';
import { VERBS } from '../commands/verbs';
import { t } from '../i18n';
import { number, yesNo } from '../lib/format';
import { toPieces } from '../lib/text';
import { DataTable } from '../ui/DataTable';
import { dialogsAbout } from '../ui/dialogs';
import { Card, Facts, IconTool, Tool } from '../ui/parts';
import { Empty, Loaded } from '../ui/states';

const { confirm, openForm } = dialogsAbout('logins.md');

const editProvider = (sso: Sso) =>
  openForm(t('Single sign-on'), {
    action: t('Save'),
    text: t('At the provider, register {uri} as the redirect URI.', { uri: redirectUri() }),
    fields: [
      { key: 'issuer', label: t('Issuer URL'), initial: sso.issuer, required: true },
      {
        key: 'client_id',
        label: t('Client ID'),
        initial: sso.client_id,
        required: true,
        half: true,
      },
      {
        key: 'secret',
        label: t('Client secret'),
        kind: 'password',
        required: sso.has_secret,
        half: true,
      },
      { key: 'domain', label: t('Domain'), initial: sso.domain, placeholder: 'sso', half: true },
      {
        key: 'scopes',
        label: t('Scopes'),
        initial: sso.scopes,
        placeholder: 'openid profile',
        half: true,
      },
      {
        key: 'user_claim',
        label: t('User claim'),
        initial: sso.user_claim,
        placeholder: 'preferred_username',
        half: true,
      },
      {
        key: 'groups_claim',
        label: t('Groups claim'),
        initial: sso.groups_claim,
        placeholder: 'groups',
        half: true,
      },
      { key: 'ca', label: t('CA certificate'), kind: 'lines', rows: 3, required: sso.has_ca },
    ],
    submit: ({ issuer = '', client_id = '', ca, ...rest }) =>
      change('sso.set', { ...rest, issuer, client_id, ca_pem: ca ? toPieces(ca) : undefined }),
  });

function Provider({ sso }: { sso: Sso }) {
  const remove = () =>
    confirm(t('Remove'), t('Turn single sign-on off, and end its sessions?'), () =>
      change('sso.remove', {}),
    );
  return (
    <Card
      title={t('Single sign-on')}
      actions={
        <>
          <Tool icon={Pencil} label={t('Edit')} onClick={() => editProvider(sso)} />
          {sso.configured && <Tool icon={Trash2} label={t('Remove')} onClick={remove} />}
        </>
      }
    >
      <Facts
        rows={[
          [t('Issuer URL'), sso.issuer ?? ''],
          [t('Client ID'), sso.client_id],
          [t('Domain'), sso.domain],
          [t('User claim'), sso.user_claim],
          [t('Groups claim'), sso.groups_claim],
        ]}
      />
    </Card>
  );
}

const editPolicy = (required: boolean) =>
  openForm(t('Second factor'), {
    action: t('Save'),
    fields: [
      {
        key: 'on',
        label: t('Required with every password'),
        help: t(
          'This ends the sessions without a code. Users without a factor then need an invitation.',
        ),
        kind: 'switch',
        initial: required ? 'yes' : '',
      },
    ],
    submit: ({ on }) => change('otp.require', { state: on ? 'on' : 'off' }),
  });

function invite() {
  const verb = VERBS.find(({ command }) => command === 'otp invite');
  if (verb) openCommand(verb, t('Invite a user'));
}

const reset = (user: string) =>
  confirm(t('Remove'), t('Remove the second factor of {name}?', { name: user }), () =>
    change('otp.reset', { user }),
  );

export function Logins() {
  return (
    <>
      <Loaded from={useCall('sso.show', {})}>{(sso) => <Provider sso={sso} />}</Loaded>
      <Loaded from={useCall('otp.show', {})}>
        {({ required, users }) => (
          <Card
            title={t('Second factor')}
            actions={
              <>
                <Tool icon={UserPlus} label={t('Invite a user')} onClick={invite} />
                <Tool icon={Pencil} label={t('Edit')} onClick={() => editPolicy(required)} />
              </>
            }
          >
            <Facts rows={[[t('Required with every password'), yesNo(required)]]} />
            <DataTable
              rows={users}
              rowKey={(one, index) => `${one.user}/${index}`}
              empty={<Empty icon={ShieldCheck} title={t('No user has a second factor')} />}
              rowTools={({ user }) => (
                <IconTool icon={Trash2} label={t('Remove')} onClick={() => reset(user)} />
              )}
              columns={(column) => [
                column.text(t('User'), (one) => one.user),
                column.time(t('Created'), (one) => one.since_ms),
                column.number(t('Recovery codes left'), (one) => one.recovery_codes, number),
              ]}
            />
          </Card>
        )}
      </Loaded>
    </>
  );
}
