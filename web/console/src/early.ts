// SPDX-License-Identifier: GPL-2.0-or-later
// A script of its own, which runs before the others have arrived.  It sends the requests that the
// first page needs; api/client.ts takes their answers.
import type { Early } from './api/client';

const early: Early = new Map();
const send = (method: string, path: string, args?: object) => {
  const body = args && JSON.stringify(args);
  const headers = args && { 'Content-Type': 'application/json' };
  early.set(
    path + (body ?? ''),
    fetch(`/api/v1/${path}`, { method, headers, body }).catch(() => undefined),
  );
};
send('GET', 'session');
send('POST', 'guest/list', { limit: 1000 });
send('POST', 'status', { no_guests: true });
Object.assign(window, { botellaEarly: early });
