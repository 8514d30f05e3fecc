// SPDX-License-Identifier: GPL-2.0-or-later
import { Button, Text } from '@mantine/core';
import { Monitor } from 'lucide-react';
import { alarmsAbout } from '../api/alarms';
import { guestKey, isDown, isOff, isOn, keywordsOf, type Inventory } from '../api/inventory';
import { useCall } from '../api/queries';
import { mayCreate } from '../api/rights';
import type { Guest } from '../api/types';
import { t } from '../i18n';
import { stateLabel } from '../i18n/labels';
import { number, percent } from '../lib/format';
import { useLater } from '../lib/later';
import { AlarmMark } from '../ui/alarms';
import { DataTable } from '../ui/DataTable';
import { Card, GuestLink, guestState, Page, State, Tags } from '../ui/parts';
import { Empty } from '../ui/states';

const state = (guest: Guest) => (guest.stale ? 'unknown' : guestState(guest));
const stateCell = (guest: Guest) => (
  <>
    <State state={state(guest)} />
    {isDown(guest) && <div className="dimmed">{guest.why}</div>}
  </>
);

export function GuestTable({ guests, inventory }: { guests: Guest[]; inventory: Inventory }) {
  const latest = useCall('history.latest', {}, { costly: true, every: 20_000 }).data?.guests ?? [];
  const cpu = new Map(
    latest.map((one) => [
      `${one.volume}/${one.guest}`,
      one.cpu_percent && one.cpu_percent / one.cpus,
    ]),
  );
  const { rest } = useLater();
  const empty = (
    <Empty icon={Monitor} title={t('No guests')}>
      {mayCreate() && rest && (
        <Button onClick={() => rest.openCreate(inventory)}>{t('Create guest')}</Button>
      )}
    </Empty>
  );
  return (
    <Card>
      <DataTable
        rows={guests}
        rowKey={guestKey}
        file="guests"
        keywords={keywordsOf}
        empty={empty}
        bulk={(selected) => (
          <>
            <Text size="sm" mx="xs">
              {t('{count} selected', { count: selected.length })}
            </Text>
            {rest && <rest.GuestTools guests={selected} inventory={inventory} />}
          </>
        )}
        columns={(column) => [
          column.text(
            t('Name'),
            (guest) => guest.name,
            (guest) => (
              <>
                <GuestLink guest={guest} />
                <AlarmMark alarms={alarmsAbout(inventory.alarms, { guest })} />
              </>
            ),
          ),
          column.text(t('State'), (guest) => stateLabel(state(guest)), stateCell),
          column.text(t('Host'), (guest) => (isOff(guest) ? null : guest.host)),
          column.text(t('Volume'), (guest) => guest.volume_label),
          column.text(
            t('Tags'),
            (guest) => guest.tags,
            (guest) => <Tags guest={guest} />,
          ),
          column.number(
            t('CPU'),
            (guest) => (isOn(guest) ? cpu.get(guestKey(guest)) : null),
            percent,
          ),
          column.number(t('vCPUs'), (guest) => guest.cpus, number),
          column.number(t('Memory'), (guest) => guest.memory_bytes),
        ]}
      />
    </Card>
  );
}

export function GuestsPage({ inventory }: { inventory: Inventory }) {
  return (
    <Page icon={Monitor} title={t('Guests')}>
      <GuestTable guests={inventory.guests} inventory={inventory} />
    </Page>
  );
}
