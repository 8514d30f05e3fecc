// SPDX-License-Identifier: GPL-2.0-or-later
// The reports of site tests and of the other recovery commands, which their tasks keep.
import { Text } from '@mantine/core';
import { FileText } from 'lucide-react';
import { useState } from 'react';
import { useCall } from '../api/queries';
import type { SiteRun, Task } from '../api/types';
import { t } from '../i18n';
import { callLabel, stateLabel } from '../i18n/labels';
import { duration } from '../lib/format';
import { DataTable } from '../ui/DataTable';
import { dialogsAbout } from '../ui/dialogs';
import { IconTool, State } from '../ui/parts';
import { Loaded, Notice } from '../ui/states';
import { TaskProgress } from '../ui/TaskTable';

const { openDialog } = dialogsAbout('sites.md#failover');

const REPORTING = /^site\.(test|failover|switchover|failback|demote|remove)$/;
const SHOWN = 10;

const outcome = ({ ok }: { ok: boolean }) => (ok ? 'done' : 'failed');

function Guests({ run: { guests = [] } }: { run: SiteRun }) {
  return (
    <DataTable
      rows={guests}
      rowKey={(guest) => guest.uuid}
      file="site-report"
      empty={null}
      columns={(column) => [
        column.text(t('Guest'), (guest) => guest.guest),
        column.text(
          t('State'),
          (guest) => stateLabel(outcome(guest)),
          (guest) => <State state={outcome(guest)} />,
        ),
        column.time(t('Current as of'), (guest) => guest.time_ms),
        column.number(t('Booted after'), (guest) => guest.boot?.duration_ms, duration),
        column.text(t('Details'), ({ error, kept, warnings }) =>
          [error, kept, ...warnings].filter(Boolean).join('; '),
        ),
      ]}
    />
  );
}

function Report({ id }: { id: string }) {
  const [ended, setEnded] = useState(false);
  const query = useCall('task.show', { task: id }, { every: ended ? false : 500, costly: true });
  if (!ended && query.data && query.data.state !== 'running') setEnded(true);
  return (
    <Loaded from={query}>
      {(task) => (
        <div className="column">
          {task.state === 'running' && (
            <>
              <Text size="sm">{t('It continues if this dialog is closed.')}</Text>
              <TaskProgress task={task} />
            </>
          )}
          {task.error && <Notice title={stateLabel(task.state)}>{task.error.message}</Notice>}
          <Guests run={(task.result as SiteRun | undefined) ?? {}} />
          {(task.result as SiteRun | undefined)?.left_out?.map(({ guest, uuid, why }) => (
            <Text key={uuid} size="sm">
              {t('{guest} was left out: {why}', { guest, why })}
            </Text>
          ))}
        </div>
      )}
    </Loaded>
  );
}

export const showReport = ({ id, call }: Pick<Task, 'id' | 'call'>) =>
  openDialog(`${t('Report')}: ${callLabel(call)}`, <Report id={id} />, true);

export function Reports({ site }: { site: string }) {
  const { data } = useCall('task.list', { limit: 200 }, { every: 5000 });
  const tasks = (data?.tasks ?? [])
    .filter(({ call, target }) => REPORTING.test(call) && target === site)
    .slice(-SHOWN)
    .reverse();
  return (
    <DataTable
      rows={tasks}
      rowKey={(task) => task.id}
      rowTools={(task) => (
        <IconTool icon={FileText} label={t('Report')} onClick={() => showReport(task)} />
      )}
      empty={null}
      columns={(column) => [
        column.text(t('Task'), (task) => callLabel(task.call)),
        column.text(
          t('State'),
          (task) => stateLabel(task.state),
          (task) => <State state={task.state} />,
        ),
        column.text(t('User'), (task) => task.owner),
        column.time(t('Started'), (task) => task.started_ms),
      ]}
    />
  );
}
