// SPDX-License-Identifier: GPL-2.0-or-later
import { Text } from '@mantine/core';
import { CircleCheck, LayoutDashboard, TriangleAlert } from 'lucide-react';
import { Link } from 'wouter';
import { hostState, isOn, type Inventory } from '../api/inventory';
import { useCall } from '../api/queries';
import { mayOnCluster } from '../api/rights';
import { t } from '../i18n';
import { alarmText, type Alarm } from '../i18n/notices';
import { bytes, dateTime, sum } from '../lib/format';
import { EventTable } from '../ui/history';
import { Card, Figure, Page } from '../ui/parts';
import { Loaded } from '../ui/states';
import { GuestTable } from './Guests';
import { HostTable, VolumeTable } from './tables';

function Alarms({ alarms }: { alarms: Alarm[] }) {
  // The status has an alarm at once; alarm.list knows since when.
  const known = useCall(
    'alarm.list',
    {},
    { enabled: alarms.length > 0 && mayOnCluster('viewer'), costly: true, every: 10_000 },
  ).data?.alarms;
  return (
    <Card title={t('Alarms')}>
      {alarms.length === 0 && (
        <div className="alarm">
          <CircleCheck size={17} color="var(--good)" />
          {t('No alarms')}
        </div>
      )}
      <div className="alarms">
        {alarms.map((alarm, index) => {
          const since = known?.find(({ id }) => id === alarm.id)?.since_ms;
          const tone = alarm.severity === 'critical' ? 'bad' : 'warning';
          return (
            <div key={index} className="alarm">
              <TriangleAlert size={17} color={`var(--${tone})`} />
              <span className="message">{alarmText(alarm)}</span>
              {since && (
                <Text size="xs" c="dimmed" className="end nowrap">
                  {t('Since {time}', { time: dateTime(since) })}
                </Text>
              )}
            </div>
          );
        })}
      </div>
    </Card>
  );
}

function Figures({ inventory: { guests: all, hosts, alarms } }: { inventory: Inventory }) {
  const guests = all.filter((guest) => !guest.template);
  const running = guests.filter(isOn);
  const online = hosts.filter((host) => ['alive', 'maintenance'].includes(hostState(host)));
  const viewer = mayOnCluster('viewer');
  return (
    <div className="figures">
      <Figure
        label={t('Guests running')}
        value={running.length}
        detail={t('of {total}', { total: guests.length })}
      />
      {viewer && (
        <Figure
          label={t('Hosts online')}
          value={online.length}
          detail={t('of {total}', { total: hosts.length })}
        />
      )}
      <Figure
        label={t('vCPUs')}
        value={sum(running, (guest) => guest.cpus)}
        detail={t('of running guests')}
      />
      <Figure
        label={t('Memory')}
        value={bytes(sum(running, (guest) => guest.memory_bytes))}
        detail={t('of running guests')}
      />
      {viewer && <Figure label={t('Alarms')} value={alarms.length} />}
    </div>
  );
}

export function Overview({ inventory }: { inventory: Inventory }) {
  const viewer = mayOnCluster('viewer');
  const events = useCall('events.list', { limit: 8 });
  return (
    <Page icon={LayoutDashboard} title={inventory.cluster}>
      <Figures inventory={inventory} />
      {(viewer || inventory.alarms.length > 0) && <Alarms alarms={inventory.alarms} />}
      {viewer ? (
        <div className="columns">
          <Card title={t('Hosts')}>
            <HostTable brief hosts={inventory.hosts} inventory={inventory} />
          </Card>
          <Card title={t('Storage')}>
            <VolumeTable brief volumes={inventory.volumes} inventory={inventory} />
          </Card>
        </div>
      ) : (
        <GuestTable guests={inventory.guests} inventory={inventory} />
      )}
      <Card
        title={t('Recent events')}
        actions={<Link href="/activity/events">{t('Show all')}</Link>}
      >
        <Loaded from={events}>
          {(data) => <EventTable events={[...data.events].reverse()} />}
        </Loaded>
      </Card>
    </Page>
  );
}
