// SPDX-License-Identifier: GPL-2.0-or-later
// The event stream.  An event only says that something has changed; the lists are then reloaded.
import { createStore } from '../lib/store';
import { cookie, expireSession, openSocket, sessionStore } from './client';
import { refresh } from './queries';

const CLOSE_LOGIN = 4401;
const RETRY_MS = 2000;
/** botella-web sends something every 15 s. */
const SILENCE_MS = 40_000;

/** When the connection was lost; null while there is one. */
export const lostSince = createStore<number | null>(null);

async function reloadSession() {
  const session = await cookie.show().catch(() => null);
  if (session && sessionStore.get().session) sessionStore.set({ session });
}

function onEvent(event: string) {
  if (event === 'stream.alive') return;
  if (event === 'session.ended') return expireSession();
  const reconnected = event === 'stream.open' && lostSince.get() !== null;
  if (reconnected) lostSince.set(null);
  if (reconnected || event === 'access.changed') void reloadSession();
  refresh(reconnected || /^(backup|job)\.done$/.test(event) ? 'all' : 'cheap');
}

/** Returns a function that disconnects. */
export function followEvents() {
  let socket: WebSocket;
  let timer: number;
  const after = (ms: number, action: () => void) => {
    clearTimeout(timer);
    timer = setTimeout(action, ms);
  };
  const disconnect = () => {
    clearTimeout(timer);
    socket.onmessage = socket.onclose = null;
    socket.close();
  };
  const lose = () => {
    disconnect();
    lostSince.set(lostSince.get() ?? Date.now());
    after(RETRY_MS, connect);
  };
  function connect() {
    socket = openSocket('events');
    after(SILENCE_MS, lose);
    socket.onmessage = ({ data }: MessageEvent<string>) => {
      after(SILENCE_MS, lose);
      onEvent((JSON.parse(data) as { event: string }).event);
    };
    socket.onclose = ({ code }) => (code === CLOSE_LOGIN ? expireSession() : lose());
  }
  lostSince.set(null);
  connect();
  return disconnect;
}
