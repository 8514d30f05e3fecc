// SPDX-License-Identifier: GPL-2.0-or-later
// What is shown instead of data: loading, empty and failed.
import { Alert, Button, Skeleton, Stack, Text, ThemeIcon } from '@mantine/core';
import { CircleAlert, Inbox, Lock, type LucideIcon } from 'lucide-react';
import type { ReactNode } from 'react';
import { ApiError, messageOf } from '../api/client';
import { t } from '../i18n';

export function Loading() {
  return (
    <Stack gap="sm" py="sm" role="status" aria-label={t('Loading')} aria-busy>
      {['40%', '90%', '70%'].map((width) => (
        <Skeleton key={width} height={14} width={width} />
      ))}
    </Stack>
  );
}

interface EmptyProps {
  icon?: LucideIcon;
  color?: string;
  title: string;
  text?: string;
  children?: ReactNode;
}

export function Empty({ icon: Icon = Inbox, color = 'gray', title, text, children }: EmptyProps) {
  return (
    <Stack align="center" gap={6} py="lg" px="md" ta="center">
      <ThemeIcon variant="light" color={color} size={44} radius="xl">
        <Icon size={22} />
      </ThemeIcon>
      <Text fw={600}>{title}</Text>
      {text && (
        <Text c="dimmed" size="sm" maw={520} className="message">
          {text}
        </Text>
      )}
      {children && <div className="row spaced">{children}</div>}
    </Stack>
  );
}

export function Failure({ error, retry }: { error: unknown; retry?: () => unknown }) {
  if (error instanceof ApiError && error.status === 403)
    return <Empty icon={Lock} title={t('No permission')} text={error.message} />;
  return (
    <div role="alert">
      <Empty
        icon={CircleAlert}
        color="red"
        title={t('This could not be loaded')}
        text={messageOf(error)}
      >
        {retry && (
          <Button variant="default" onClick={() => void retry()}>
            {t('Try again')}
          </Button>
        )}
      </Empty>
    </div>
  );
}

export function Notice({
  color = 'red',
  title,
  children,
}: {
  color?: string;
  title?: string;
  children: ReactNode;
}) {
  return (
    <Alert color={color} title={title} icon={<CircleAlert size={18} />} className="message" py="xs">
      {children}
    </Alert>
  );
}

export function Unreachable({ hosts }: { hosts: string[] | undefined }) {
  if (!hosts?.length) return null;
  return (
    <Notice color="yellow">
      {t('This is incomplete: no answer from {hosts}.', { hosts: hosts.join(', ') })}
    </Notice>
  );
}

interface Source<T> {
  data: T | undefined;
  error: Error | null;
  refetch: () => unknown;
}

/** Data stays on the screen when a reload fails.  The shell reports a lost connection itself. */
export function Loaded<T>({
  from,
  children,
}: {
  from: Source<T>;
  children: (data: T) => ReactNode;
}) {
  const { data, error, refetch } = from;
  if (data === undefined) return error ? <Failure error={error} retry={refetch} /> : <Loading />;
  const status = error instanceof ApiError ? error.status : 0;
  if (status === 403) return <Failure error={error} />;
  return (
    <>
      {error && ![0, 503].includes(status) && (
        <Notice color="yellow" title={t('This may be out of date')}>
          {error.message}
        </Notice>
      )}
      {children(data)}
    </>
  );
}
