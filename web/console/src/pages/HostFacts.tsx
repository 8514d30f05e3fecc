// SPDX-License-Identifier: GPL-2.0-or-later
// A host's hardware and software, and its paths to each LUN.
import { HardDrive } from 'lucide-react';
import { useCall } from '../api/queries';
import type { HostFacts } from '../api/types';
import { t } from '../i18n';
import { stateLabel } from '../i18n/labels';
import { bytes, dateTime, duration, number } from '../lib/format';
import { DataTable } from '../ui/DataTable';
import { Card, Facts, State } from '../ui/parts';
import { Empty, Loaded } from '../ui/states';

const TRANSPORTS = {
  iscsi: 'iSCSI',
  multipath: 'dm-multipath',
  block: 'SCSI',
  nvme: 'NVMe',
  file: undefined,
};

function Machine({ facts: { hardware, versions, certificate_expires_s } }: { facts: HostFacts }) {
  return (
    <div className="columns">
      <Card title={t('Hardware')}>
        <Facts
          rows={[
            [t('Manufacturer'), hardware.vendor],
            [t('Model'), hardware.model],
            [t('Serial number'), hardware.serial],
            [t('Firmware'), hardware.firmware],
            [t('Processor'), hardware.cpu],
            [t('Sockets'), number(hardware.sockets)],
            [t('Cores'), number(hardware.cores)],
            [t('Logical CPUs'), number(hardware.threads)],
            [t('Memory'), bytes(hardware.memory_bytes)],
            [t('Uptime'), duration(hardware.uptime_s && hardware.uptime_s * 1000)],
          ]}
        />
      </Card>
      <Card title={t('Software')}>
        <Facts
          rows={[
            ['Botella', versions.botella],
            [t('Host protocol'), versions.protocol],
            [t('Operating system'), versions.system],
            [t('Kernel'), versions.kernel],
            ['QEMU', versions.qemu],
            [t('Accelerator'), versions.accelerator?.toUpperCase()],
            ['Corosync', versions.corosync],
            [
              t('Certificate expires'),
              dateTime(certificate_expires_s && certificate_expires_s * 1000),
            ],
          ]}
        />
      </Card>
    </div>
  );
}

function Paths({ luns }: { luns: HostFacts['luns'] }) {
  return (
    <Card title={t('Storage paths')}>
      <DataTable
        rows={luns.flatMap((lun) => lun.paths.map((path) => ({ ...lun, ...path })))}
        rowKey={(one) => `${one.volume_uuid}/${one.path}`}
        empty={<Empty icon={HardDrive} title={t('No volume is mounted')} />}
        columns={(column) => [
          column.text(t('Volume'), (one) => one.volume),
          column.text(t('Type'), (one) => TRANSPORTS[one.transport] ?? t('File')),
          column.text(t('Path'), (one) => one.path),
          column.text(
            t('State'),
            (one) => stateLabel(one.state),
            (one) => <State state={one.state} />,
          ),
          column.text('LUN', (one) => one.source),
        ]}
      />
    </Card>
  );
}

function Initiators({ names }: { names: NonNullable<HostFacts['initiators']> }) {
  return (
    <Card title={t('Initiator names to register at the array')}>
      <Facts
        rows={[...new Set(names.map(usedFor))].map((use) => [
          use,
          names
            .filter((one) => usedFor(one) === use)
            .map(({ name }) => (
              <div key={name}>
                <code>{name}</code>
              </div>
            )),
        ])}
      />
    </Card>
  );
}

function usedFor({ transport, portal }: { transport: string; portal?: number }) {
  if (portal) return `iSCSI, portal ${portal}`;
  return { fc: 'Fibre Channel', nvme: 'NVMe' }[transport] ?? transport;
}

export function HostHardware({ host }: { host: string }) {
  return (
    <Loaded from={useCall('host.facts', { host }, { costly: true, every: 10_000 })}>
      {(facts) => (
        <>
          <Machine facts={facts} />
          {facts.initiators && <Initiators names={facts.initiators} />}
          <Paths luns={facts.luns} />
        </>
      )}
    </Loaded>
  );
}
