// SPDX-License-Identifier: GPL-2.0-or-later
// The buttons and the menu for the actions of actions.ts.
import { Button, Menu } from '@mantine/core';
import { ChevronDown } from 'lucide-react';
import { Fragment } from 'react';
import type { Inventory } from '../api/inventory';
import type { Guest } from '../api/types';
import { t } from '../i18n';
import { Tool } from '../ui/parts';
import { guestActions } from './actions';

interface Props {
  guests: Guest[];
  inventory: Inventory;
}

/** Each action is bound to those of the guests that it applies to. */
function available({ guests, inventory }: Props) {
  return guestActions().flatMap((action) => {
    const [first, ...more] = guests.filter(
      (guest) => action.allowed(guest) && action.applies(guest),
    );
    if (!first || (action.single && guests.length > 1)) return [];
    return [{ ...action, onClick: () => action.run([first, ...more], inventory) }];
  });
}

export function GuestMenuItems(props: Props) {
  const actions = available(props);
  if (actions.length === 0) return <Menu.Item disabled>{t('No actions')}</Menu.Item>;
  return actions.map(({ id, label, icon: Icon, group, onClick }, index) => (
    <Fragment key={id}>
      {index > 0 && actions[index - 1]?.group !== group && <Menu.Divider />}
      <Menu.Item
        py={5}
        leftSection={<Icon size={15} />}
        c={group === 'danger' ? 'var(--mantine-color-error)' : undefined}
        onClick={onClick}
      >
        {label}
      </Menu.Item>
    </Fragment>
  ));
}

export function GuestTools(props: Props) {
  const actions = available(props);
  if (actions.length === 0) return null;
  // For a suspended guest, starting and resuming are the same.
  const start = props.guests.every((guest) => guest.suspended) ? 'resume' : 'start';
  const buttons = actions.filter(({ id }) =>
    [start, 'resume', 'shutdown', 'migrate', 'deploy'].includes(id),
  );
  return (
    <>
      {buttons.map(({ id, icon, label, onClick }) => (
        <Tool key={id} icon={icon} label={label} onClick={onClick} />
      ))}
      <Menu position="bottom-end" shadow="md">
        <Menu.Target>
          <Button size="xs" variant="default" rightSection={<ChevronDown size={14} />}>
            {t('Actions')}
          </Button>
        </Menu.Target>
        <Menu.Dropdown>
          <GuestMenuItems {...props} />
        </Menu.Dropdown>
      </Menu>
    </>
  );
}
