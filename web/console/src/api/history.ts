// SPDX-License-Identifier: GPL-2.0-or-later
// Whether the cluster has a history database.  Without one, pages show what botellad has in memory.
import { useQuery } from '@tanstack/react-query';
import { ApiError, call } from './client';

const probe = () =>
  call('history.latest', {}).then(
    () => true,
    (error: unknown) => {
      if (error instanceof ApiError && [0, 503].includes(error.status)) throw error;
      return !(error instanceof ApiError && [404, 501].includes(error.status));
    },
  );

export const useHasHistory = () =>
  useQuery({ queryKey: ['history'], queryFn: probe, staleTime: Infinity, meta: { costly: true } });
