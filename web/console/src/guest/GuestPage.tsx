// SPDX-License-Identifier: GPL-2.0-or-later
import { FileBox, Monitor } from 'lucide-react';
import { lazy, Suspense } from 'react';
import { guestArgs, isOff, type Inventory } from '../api/inventory';
import { isAdministrator, mayOnGuest } from '../api/rights';
import type { Guest } from '../api/types';
import { MoreMenu } from '../commands/menus';
import { t } from '../i18n';
import { RestorePoints } from '../pages/RestorePoints';
import { AlarmCard } from '../ui/alarms';
import { Charts } from '../ui/Charts';
import { Events } from '../ui/history';
import { guestState, Page, PageTabs } from '../ui/parts';
import { Loading, Notice } from '../ui/states';
import { Hardware } from './Hardware';
import { GuestTools } from './menu';
import { Snapshots } from './Snapshots';
import { Summary } from './Summary';

const Screen = lazy(() => import('./Screen'));
const Serial = lazy(() => import('./Serial'));

function Notices({ guest }: { guest: Guest }) {
  return (
    <>
      {guest.stale && (
        <Notice color="yellow" title={t('This may be out of date')}>
          {guest.stale_why}
        </Notice>
      )}
      {guest.restoring && (
        <Notice color={isOff(guest) ? 'red' : 'yellow'} title={t('Restore incomplete')}>
          {isOff(guest)
            ? t('Its disks lack data from the backup. Start it, or run: {command}', {
                command: `botella restore ${guest.name} --resume --volume ${guest.volume_label}`,
              })
            : t('Its disks are still being fetched from the backup.')}
        </Notice>
      )}
      {guest.in_doubt && (
        <Notice title={t('Its data is in doubt')}>
          {t(
            'It starts only by hand, is not replicated, and keeps its restore points. Restore it, or check it and accept its data under More.',
          )}
        </Notice>
      )}
      {guest.errors && <Notice title={t('Its definition has an error')}>{guest.errors}</Notice>}
    </>
  );
}

export function ScreenWindow({ guest }: { guest: Guest }) {
  return (
    <Page icon={Monitor} title={guest.name} state={guestState(guest)}>
      <Suspense fallback={<Loading />}>
        <Screen guest={guest} />
      </Suspense>
    </Page>
  );
}

function Tools({ guest, inventory }: { guest: Guest; inventory: Inventory }) {
  return (
    <>
      <GuestTools guests={[guest]} inventory={inventory} />
      <MoreMenu
        place="guest"
        name={guest.name}
        values={{ volume: guest.volume_label }}
        may={(role) => mayOnGuest(guest, role)}
      />
    </>
  );
}

export function GuestPage({ guest, inventory }: { guest: Guest; inventory: Inventory }) {
  const noConsole = guest.template === true || !mayOnGuest(guest, 'operator');
  const backups = isAdministrator() ? (
    <RestorePoints inventory={inventory} guest={guest} />
  ) : (
    <Events of={{ guest: guest.name, type: 'backup.' }} />
  );
  return (
    <Page
      icon={guest.template ? FileBox : Monitor}
      title={guest.name}
      state={guestState(guest)}
      actions={<Tools guest={guest} inventory={inventory} />}
    >
      <Notices guest={guest} />
      <AlarmCard inventory={inventory} of={{ guest }} />
      <PageTabs
        tabs={[
          {
            id: 'summary',
            label: t('Summary'),
            content: <Summary guest={guest} inventory={inventory} />,
          },
          {
            id: 'screen',
            label: t('Screen'),
            hidden: noConsole,
            content: (
              <Suspense fallback={<Loading />}>
                <Screen guest={guest} />
              </Suspense>
            ),
          },
          {
            id: 'serial',
            label: t('Serial console'),
            hidden: noConsole,
            content: (
              <Suspense fallback={<Loading />}>
                <Serial guest={guest} />
              </Suspense>
            ),
          },
          {
            id: 'charts',
            label: t('Charts'),
            hidden: guest.template,
            content: <Charts of={guestArgs(guest)} cpus={guest.cpus} />,
          },
          {
            id: 'hardware',
            label: t('Hardware'),
            content: <Hardware guest={guest} inventory={inventory} />,
          },
          {
            id: 'snapshots',
            label: t('Snapshots'),
            content: <Snapshots guest={guest} inventory={inventory} />,
          },
          { id: 'backups', label: t('Backups'), content: backups },
          { id: 'events', label: t('Events'), content: <Events of={{ guest: guest.name }} /> },
        ]}
      />
    </Page>
  );
}
