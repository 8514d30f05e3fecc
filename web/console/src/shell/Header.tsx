// SPDX-License-Identifier: GPL-2.0-or-later
import { Button, Kbd, Menu } from '@mantine/core';
import {
  ChevronDown,
  CircleUser,
  Copy,
  Import,
  Keyboard,
  LogOut,
  Monitor,
  PanelLeft,
  Plus,
  Upload,
} from 'lucide-react';
import { Link, useLocation } from 'wouter';
import { attempt } from '../api/actions';
import { cookie, sessionStore } from '../api/client';
import type { Inventory } from '../api/inventory';
import { isAdministrator, mayCreate, mayOnCluster } from '../api/rights';
import type { Session } from '../api/types';
import { t } from '../i18n';
import { wordLabel } from '../i18n/labels';
import { openDialog } from '../ui/dialogs';
import { Facts, IconTool } from '../ui/parts';
import { openCreate } from '../wizards/create';
import { openDeploy } from '../wizards/deploy';
import { openImport } from '../wizards/import';
import { openUpload } from '../wizards/upload';
import { Preferences } from './Preferences';

/** The main pages.  Alt and a digit opens the one at that position. */
export function sections() {
  const viewer = mayOnCluster('viewer');
  return [
    { path: '/', label: t('Overview'), shown: true },
    { path: '/guests', label: t('Guests'), shown: true },
    { path: '/hosts', label: t('Hosts'), shown: viewer },
    { path: '/volumes', label: t('Storage'), shown: viewer },
    { path: '/zones', label: t('Zones'), shown: viewer },
    { path: '/failover/plan', label: t('Failover'), shown: viewer },
    { path: '/backups/jobs', label: t('Backups'), shown: viewer },
    { path: '/activity/events', label: t('Activity'), shown: true },
    { path: '/admin/rights', label: t('Administration'), shown: isAdministrator() },
  ].filter((section) => section.shown);
}

export function openShortcuts() {
  const rows: [string, string][] = [
    [t('Search the inventory'), '/'],
    [t('Move in the tree'), '↑ ↓ ← →'],
    [t('Actions for a guest in the tree'), 'Shift+F10'],
    [t('Go to a main page'), 'Alt+1 … 9'],
    [t('Show or hide the tasks'), 'T'],
    [t('Leave a screen or serial console'), 'Ctrl+Alt+Q'],
    [t('Keyboard shortcuts'), '?'],
  ];
  openDialog(
    t('Keyboard shortcuts'),
    <div className="shortcuts">
      <Facts rows={rows.map(([text, keys]) => [text, <Kbd key={keys}>{keys}</Kbd>])} />
    </div>,
  );
}

function NewMenu({ inventory }: { inventory: Inventory }) {
  return (
    <Menu position="bottom-end" shadow="md">
      <Menu.Target>
        <Button size="xs" leftSection={<Plus size={14} />}>
          {t('New')}
        </Button>
      </Menu.Target>
      <Menu.Dropdown>
        <Menu.Item leftSection={<Monitor size={15} />} onClick={() => openCreate(inventory)}>
          {t('Create guest')}
        </Menu.Item>
        <Menu.Item leftSection={<Copy size={15} />} onClick={() => openDeploy(inventory)}>
          {t('Deploy from template')}
        </Menu.Item>
        {isAdministrator() && (
          <Menu.Item leftSection={<Import size={15} />} onClick={() => openImport(inventory)}>
            {t('Import')}
          </Menu.Item>
        )}
        {isAdministrator() && (
          <Menu.Item
            leftSection={<Upload size={15} />}
            onClick={() => openUpload(inventory.volumes)}
          >
            {t('Upload ISO image')}
          </Menu.Item>
        )}
      </Menu.Dropdown>
    </Menu>
  );
}

function UserMenu({ session, version }: { session: Session; version?: string }) {
  const logOut = () =>
    attempt(
      t('Log out'),
      cookie.delete().then(() => sessionStore.set({ session: null })),
    );
  return (
    <Menu position="bottom-end" shadow="md">
      <Menu.Target>
        <Button
          variant="subtle"
          color="gray"
          size="compact-sm"
          fw={500}
          maw={220}
          leftSection={<CircleUser size={16} />}
          rightSection={<ChevronDown size={13} />}
        >
          {session.user}
        </Button>
      </Menu.Target>
      <Menu.Dropdown>
        {session.grants.map((grant, index) => (
          <Menu.Label key={index}>
            {wordLabel(grant.role)} · {wordLabel(grant.scope)} {grant.name}
          </Menu.Label>
        ))}
        <Menu.Item leftSection={<Keyboard size={15} />} onClick={openShortcuts}>
          {t('Keyboard shortcuts')}
        </Menu.Item>
        <Menu.Item leftSection={<LogOut size={15} />} onClick={logOut}>
          {t('Log out')}
        </Menu.Item>
        <Menu.Divider />
        <Menu.Label>
          Botella {version} ·{' '}
          <a href="/licenses.txt" target="_blank" rel="noreferrer">
            {t('Licenses')}
          </a>
        </Menu.Label>
      </Menu.Dropdown>
    </Menu>
  );
}

export function Header({
  session,
  inventory,
  onToggleTree,
}: {
  session: Session;
  inventory?: Inventory;
  onToggleTree: () => void;
}) {
  const [location] = useLocation();
  const isCurrent = (path: string) => path.split('/')[1] === location.split('/')[1];
  return (
    <header className="header">
      <IconTool icon={PanelLeft} label={t('Show or hide the inventory')} onClick={onToggleTree} />
      <Link href="/" className="brand">
        <img src="/icon.svg" alt="" width={26} />
        Botella
      </Link>
      <nav aria-label={t('Main pages')}>
        {sections().map(({ path, label }) => (
          <Link key={path} href={path} aria-current={isCurrent(path) ? 'page' : undefined}>
            {label}
          </Link>
        ))}
      </nav>
      {inventory && mayCreate() && <NewMenu inventory={inventory} />}
      <Preferences />
      <UserMenu session={session} version={inventory?.version} />
    </header>
  );
}
