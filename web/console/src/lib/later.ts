// SPDX-License-Identifier: GPL-2.0-or-later
// The overview and the guest list are painted first; shell/rest.ts is loaded after that.
import { createStore } from './store';

type Rest = typeof import('../shell/rest');

const store = createStore<{ rest?: Rest; error?: unknown }>({});
export const useLater = store.useValue;

export const loadRest = () =>
  import('../shell/rest').then(
    (rest) => (store.set({ rest }), rest),
    (error: unknown) => void store.set({ error }),
  );
