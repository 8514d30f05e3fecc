// SPDX-License-Identifier: GPL-2.0-or-later
// The progress and the outcome of tasks.
import { Button, Progress, Text } from '@mantine/core';
import { CircleCheck } from 'lucide-react';
import { useEffect, useState, type ReactNode } from 'react';
import { attempt, change, forgetTask } from '../api/actions';
import { useInventory } from '../api/inventory';
import { refresh, useCall } from '../api/queries';
import type { Task } from '../api/types';
import { t } from '../i18n';
import { callLabel, stateLabel } from '../i18n/labels';
import { bytes, duration } from '../lib/format';
import { DataTable } from './DataTable';
import { closeDialog } from './dialogs';
import { State } from './parts';
import { Empty, Loaded, Notice } from './states';

const cancel = (task: Task) =>
  attempt(t('Cancel task'), change('task.cancel', { task: task.id, no_wait: true }));

/** A task may name its guest by UUID. */
function useTargetName() {
  const guests = useInventory().data?.guests;
  return ({ target }: Task) =>
    target.replace(
      /^[0-9a-f-]{36}/,
      (uuid) => guests?.find((guest) => guest.uuid === uuid)?.name ?? uuid,
    );
}

function TaskProgress({ task: { progress = {} } }: { task: Task }) {
  const { text, done_bytes: done, total_bytes: total, eta_ms: left } = progress;
  const share = progress.percent ?? (total ? (100 * (done ?? 0)) / total : undefined);
  const details = [
    total ? t('{part} of {total}', { part: bytes(done), total: bytes(total) }) : text,
    left ? t('{time} left', { time: duration(left) }) : '',
  ];
  return (
    <div className="meter" title={text}>
      <Progress
        value={share ?? 100}
        animated={share === undefined}
        size={6}
        aria-label={t('Progress')}
      />
      <Text size="xs" c="dimmed">
        {details.filter(Boolean).join(' · ')}
      </Text>
    </div>
  );
}

export function TaskTable({ tasks, file }: { tasks: Task[]; file?: string }) {
  const state = (task: Task) => (task.state === 'running' ? 'working' : task.state);
  const targetName = useTargetName();
  return (
    <DataTable
      rows={tasks}
      file={file}
      rowKey={(task) => task.id}
      empty={<Empty title={t('No tasks yet')} />}
      columns={(column) => [
        column.text(t('Task'), (task) => callLabel(task.call)),
        column.text(t('Target'), targetName),
        column.text(
          t('State'),
          (task) => stateLabel(state(task)),
          (task) => <State state={state(task)} />,
        ),
        column.text(
          t('Details'),
          (task) => task.error?.message,
          (task) => (task.state === 'running' ? <TaskProgress task={task} /> : task.error?.message),
        ),
        column.text(t('User'), (task) => task.owner),
        column.text(t('Host'), (task) => task.host),
        column.time(t('Started'), (task) => task.started_ms),
        column.number(
          t('Duration'),
          (task) => task.ended_ms && task.ended_ms - task.started_ms,
          duration,
        ),
      ]}
      rowTools={(task) =>
        task.state === 'running' && (
          <Button size="compact-xs" variant="default" onClick={() => cancel(task)}>
            {t('Cancel')}
          </Button>
        )
      }
    />
  );
}

interface FollowProps {
  id: string;
  success: string;
  children?: (result: unknown) => ReactNode;
  onBack?: () => void;
}

/** Follows a task in a dialog.  It goes on when the dialog is closed. */
export function FollowTask({ id, success, children, onBack }: FollowProps) {
  const [ended, setEnded] = useState(false);
  const query = useCall('task.show', { task: id }, { every: ended ? false : 400, costly: true });
  const state = query.data?.state ?? 'running';
  useEffect(() => {
    if (state === 'running') return;
    setEnded(true);
    forgetTask(id);
    refresh('all');
  }, [id, state]);
  return (
    <div className="column">
      <Loaded from={query}>
        {(task) => (
          <>
            {state === 'running' && (
              <>
                <Text size="sm">
                  {callLabel(task.call)}: {task.target}
                </Text>
                <TaskProgress task={task} />
              </>
            )}
            {state === 'done' && (
              <>
                <Empty icon={CircleCheck} color="teal" title={success} />
                {children?.(task.result)}
              </>
            )}
            {!['running', 'done'].includes(state) && (
              <Notice title={stateLabel(state)}>{task.error?.message}</Notice>
            )}
          </>
        )}
      </Loaded>
      <div className="row end spaced">
        {state === 'running' && query.data && (
          <Button variant="default" onClick={() => cancel(query.data)}>
            {t('Cancel task')}
          </Button>
        )}
        {state === 'failed' && onBack && (
          <Button variant="default" onClick={onBack}>
            {t('Back')}
          </Button>
        )}
        <Button autoFocus onClick={closeDialog}>
          {state === 'running' ? t('Continue in background') : t('Close')}
        </Button>
      </div>
    </div>
  );
}
