// SPDX-License-Identifier: GPL-2.0-or-later
// Live migration: which hosts can take the guest, why the others cannot, and what it will cost.
import { Button, Radio, Text } from '@mantine/core';
import { useState } from 'react';
import { startTask } from '../api/actions';
import { guestArgs, guestsOn, hostState, volumeOf, type Inventory } from '../api/inventory';
import { useOnce } from '../api/queries';
import type { Forecast, Guest, Host, Reason } from '../api/types';
import { t } from '../i18n';
import { stateLabel } from '../i18n/labels';
import { bytes, duration, rate, sum } from '../lib/format';
import { Buttons, dialogsAbout, useSubmit } from '../ui/dialogs';
import { Card, Facts } from '../ui/parts';
import { Loaded, Loading, Notice } from '../ui/states';
import { FollowTask } from '../ui/tasks';

const { openDialog, openForm } = dialogsAbout('migration.md#migrate-guests');

interface Props {
  guest: Guest;
  inventory: Inventory;
}

function objections({ guest, inventory }: Props, host: Host, found: Reason[] | undefined) {
  if (found?.length) return found.map((reason) => reason.text);
  const volume = volumeOf(inventory, guest);
  if (volume?.zone && !host.zones.includes(volume.zone))
    return [t('It is not in the zone {zone}.', { zone: volume.zone })];
  if (hostState(host) !== 'alive') return [stateLabel(hostState(host))];
  return volume?.hosts.includes(host.name)
    ? []
    : [t('It has not mounted the volume {volume}.', { volume: guest.volume_label })];
}

function ForecastCard({ forecast }: { forecast: Forecast }) {
  return (
    <Card title={t('Forecast')}>
      <Facts
        rows={[
          [t('Duration'), duration(forecast.total_ms)],
          [t('Downtime'), t('{time} plus the hand-over', { time: duration(forecast.downtime_ms) })],
          [
            t('Data to transfer'),
            `${bytes(forecast.transferred_bytes)} · ${rate(forecast.bandwidth_bytes_per_s)}`,
          ],
        ]}
      />
      {!!forecast.allocates_bytes && (
        <Notice color="yellow">
          {t('{size} of memory that it has never used will be allocated on both hosts.', {
            size: bytes(forecast.allocates_bytes),
          })}
        </Notice>
      )}
      {!forecast.converges && (
        <Notice color="yellow">
          {t(
            'Its memory changes faster than it can be copied, so its CPUs will be slowed by {percent} %.',
            { percent: forecast.throttle_percent },
          )}
        </Notice>
      )}
    </Card>
  );
}

function Outcome({ result }: { result: unknown }) {
  const {
    to,
    total_ms: total,
    downtime_ms: downtime,
  } = result as { to: string; total_ms?: number; downtime_ms?: number };
  return (
    <Card>
      <Facts
        rows={[
          [t('Host'), to],
          [t('Duration'), total && duration(total)],
          [t('Downtime'), downtime && duration(downtime)],
        ]}
      />
    </Card>
  );
}

function Choose({
  reasons,
  onStarted,
  ...props
}: Props & { reasons: Record<string, Reason[]>; onStarted: (task: string) => void }) {
  const { guest, inventory } = props;
  const hosts = inventory.hosts
    .filter((host) => host.name !== guest.host)
    .map((host) => ({
      host,
      against: objections(props, host, reasons[host.name]),
      guests: guestsOn(inventory, host.name),
    }))
    .sort((a, b) => Math.sign(a.against.length) - Math.sign(b.against.length));
  const [chosen, setChosen] = useState<string>();
  // Without a choice, botellad proposes the host.
  const dryRun = useOnce('guest.migrate', { ...guestArgs(guest), to: chosen, dry_run: true });
  const to = chosen ?? dryRun.data?.to;
  const { busy, error, run } = useSubmit();
  return (
    <div className="column">
      <Radio.Group
        label={t('Destination')}
        description={t('It runs on {host} now.', { host: guest.host ?? '' })}
        value={to ?? null}
        onChange={setChosen}
      >
        <div className="choices">
          {hosts.map(({ host, against, guests }) => (
            <Radio
              key={host.name}
              className="choice"
              value={host.name}
              disabled={against.length > 0}
              label={host.standby ? `${host.name} (${t('Standby')})` : host.name}
              error={against.length > 0 && <span className="message">{against.join('\n')}</span>}
              description={
                against.length === 0 &&
                `${t('1 guest|{count} guests', { count: guests.length })} · ${bytes(sum(guests, (one) => one.memory_bytes))}`
              }
            />
          ))}
        </div>
      </Radio.Group>
      {dryRun.isPending && (
        <Card title={t('Forecast')}>
          <Loading />
        </Card>
      )}
      {dryRun.data?.forecast && <ForecastCard forecast={dryRun.data.forecast} />}
      {(error || dryRun.error) && <Notice>{error || dryRun.error?.message}</Notice>}
      <Text size="xs" c="dimmed">
        {t('The guest keeps running, and its screen and serial console follow it.')}
      </Text>
      <Buttons>
        <Button
          loading={busy}
          disabled={!dryRun.data}
          onClick={() =>
            run(() => startTask('guest.migrate', { ...guestArgs(guest), to }).then(onStarted))
          }
        >
          {t('Migrate')}
        </Button>
      </Buttons>
    </div>
  );
}

function Migrate(props: Props) {
  const [task, setTask] = useState<string>();
  const check = useOnce('guest.check', guestArgs(props.guest));
  if (task)
    return (
      <FollowTask id={task} success={t('Migrated')} onBack={() => setTask(undefined)}>
        {(result) => <Outcome result={result} />}
      </FollowTask>
    );
  return (
    <Loaded from={check}>
      {({ hosts = {} }) => <Choose {...props} reasons={hosts} onStarted={setTask} />}
    </Loaded>
  );
}

export function openMigrate(guests: [Guest, ...Guest[]], inventory: Inventory) {
  const [guest, second] = guests;
  if (!second)
    return openDialog(
      t('Migrate {name}', { name: guest.name }),
      <Migrate guest={guest} inventory={inventory} />,
    );
  const hosts = inventory.hosts
    .filter((host) => hostState(host) === 'alive')
    .map((host) => host.name);
  openForm(t('Migrate'), {
    action: t('Migrate'),
    text: t('1 guest|{count} guests', { count: guests.length }),
    fields: [
      {
        key: 'to',
        label: t('Destination'),
        choices: [{ value: '', label: t('Automatic') }, ...hosts],
      },
    ],
    submit: ({ to }) =>
      startTask('migrate.many', { guests: guests.map((one) => one.uuid ?? one.name), to }),
  });
}
