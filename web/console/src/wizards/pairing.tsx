// SPDX-License-Identifier: GPL-2.0-or-later
// Pairs this cluster with a second site, and changes the settings of a pairing.
import { Text } from '@mantine/core';
import { change } from '../api/actions';
import type { Inventory } from '../api/inventory';
import type { Site } from '../api/types';
import { t } from '../i18n';
import { Copyable } from '../ui/Copyable';
import { dialogsAbout } from '../ui/dialogs';
import { checkName, type Field, type Values } from '../ui/Fields';

const { openDialog, openForm } = dialogsAbout('sites.md#pairing');

const volumeField = ({ volumes }: Inventory): Field => ({
  key: 'volume',
  label: t('Volume for its replicas'),
  help: t('Without one, the other site cannot replicate its guests to this one.'),
  suggestions: volumes.map((volume) => volume.label),
});

const ourSide = (inventory: Inventory): Field[] => [
  { key: 'site', label: t('Name of the other site'), required: true, check: checkName },
  volumeField(inventory),
];

export function invite(inventory: Inventory) {
  openForm(t('Invite a site'), {
    action: t('Create'),
    stay: true,
    fields: [...ourSide(inventory), { key: 'zone', label: t('Zone'), choices: inventory.zones }],
    submit: async ({ site = '', volume, zone }) => {
      const { token } = await change('site.invite', { site, volume, zone });
      openDialog(
        t('Invite a site'),
        <div className="column">
          <Text size="sm">{t('Enter this token at the other site. It works once.')}</Text>
          <Copyable label={t('Token')} text={token} copy={t('Copy the token')} />
        </div>,
      );
    },
  });
}

export const pair = (inventory: Inventory) =>
  openForm(t('Pair with a site'), {
    action: t('Pair'),
    fields: [
      ...ourSide(inventory),
      { key: 'token', label: t('Token'), kind: 'password', required: true },
    ],
    submit: ({ site = '', volume, token }) => change('site.pair', { site, volume, token }),
  });

/** The settings that are yes or no, with their defaults. */
const SWITCHES: Values = { switchover: 'no', takeover: 'yes' };
const asSwitch = (word: string) => (/^(yes|true|on|1|y|enabled)$/i.test(word) ? 'yes' : '');

const settingFields = (inventory: Inventory): Field[] => [
  volumeField(inventory),
  { key: 'keep', label: t('Keep earlier points for'), placeholder: '24h', half: true },
  {
    key: 'bwlimit',
    label: t('Bandwidth limit'),
    help: t('Bytes per second, such as 50M'),
    half: true,
  },
  { key: 'volumes', label: t('Volume mapping'), help: t('THEIRS:OURS, separated by commas') },
  {
    key: 'networks',
    label: t('Network mapping'),
    help: t('THEIRS:OURS, separated by commas'),
    half: true,
  },
  {
    key: 'test-networks',
    label: t('Network mapping for tests'),
    help: t('These networks must be isolated.'),
    half: true,
  },
  {
    key: 'addresses',
    label: t('Addresses of its hosts'),
    help: t('Separated by commas'),
    half: true,
  },
  { key: 'paths', label: t('Kernel and ISO folders'), help: t('Separated by commas'), half: true },
  {
    key: 'witness',
    label: t('Witness'),
    help: t('A backup target at a third place, which both sites use'),
  },
  { key: 'switchover', label: t('It may switch guests over to this site'), kind: 'switch' },
  {
    key: 'takeover',
    label: t('Give up a guest here when that site has failed it over'),
    help: t('Otherwise only an alarm is raised.'),
    kind: 'switch',
  },
];

export function editSite(inventory: Inventory, { site, settings }: Site) {
  const stored = (key: string) => settings[key] ?? SWITCHES[key] ?? '';
  const fields = settingFields(inventory).map((field) => ({
    ...field,
    initial: field.kind === 'switch' ? asSwitch(stored(field.key)) : stored(field.key),
  }));
  openForm(t('Edit {name}', { name: site }), {
    action: t('Save'),
    fields,
    submit: async (values) => {
      const changed = fields
        .filter(({ key, initial }) => (values[key] ?? '') !== initial)
        .map(({ key, kind }) => [key, values[key] ?? (kind === 'switch' ? 'no' : '')] as const);
      if (changed.length > 0)
        await change('site.set', { site, settings: Object.fromEntries(changed) });
    },
  });
}
