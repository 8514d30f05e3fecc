// SPDX-License-Identifier: GPL-2.0-or-later
// HTTP requests to botella-web.
import { t } from '../i18n';
import { createStore } from '../lib/store';
import type { Arguments, Call, Results, Session } from './types';

export class ApiError extends Error {
  /** `status` is the HTTP status, or 0 if there was no answer. */
  constructor(
    readonly status: number,
    message: string,
    /** The name of botellad's error, such as ENOKEY. */
    readonly code?: string,
  ) {
    super(message);
  }
}

/** Who is logged in: undefined while that is unknown, and null for nobody. */
export const sessionStore = createStore<{
  session?: Session | null;
  expired?: boolean;
  ssoError?: string;
}>({});

export function expireSession() {
  if (sessionStore.get().session) sessionStore.set({ session: null, expired: true });
}

function parse(status: number, text: string): unknown {
  let body: unknown;
  try {
    body = JSON.parse(text);
  } catch {
    throw new ApiError(status, t('Unexpected answer from the server (HTTP {status}).', { status }));
  }
  if (status === 200) return body;
  if (status === 401) expireSession();
  const { error } = body as { error?: { message?: string; code?: string } };
  throw new ApiError(status, error?.message ?? text, error?.code);
}

const unreachable = () => new ApiError(0, t('The server cannot be reached.'));

/** The requests of early.ts, by their path and body. */
export type Early = Map<string, Promise<Response | undefined>>;
export const early: Early =
  (window as { botellaEarly?: Early }).botellaEarly ?? (new Map() as Early);

function send(path: string, init: RequestInit & { body?: string }) {
  const key = path + (init.body ?? '');
  const again = () => fetch(`/api/v1/${path}`, init);
  const sent = early.get(key);
  early.delete(key);
  return sent ? sent.then((response) => response ?? again()) : again();
}

async function request<T>(method: string, path: string, args?: object): Promise<T> {
  const init = args && {
    headers: { 'Content-Type': 'application/json' },
    body: JSON.stringify(args),
  };
  const [status, text] = await send(path, { method, ...init })
    .then(async (response) => [response.status, await response.text()] as const)
    .catch(() => {
      throw unreachable();
    });
  return parse(status, text) as T;
}

/** Makes a call of the verb table, such as `guest.start`. */
export const call = <Name extends Call>(name: Name, args: Arguments[Name]) =>
  request<Results[Name]>('POST', name.replaceAll('.', '/'), args);

/** The session calls, with the token in a cookie. */
export const cookie = {
  create: (args: Arguments['session.login']) =>
    request<Results['session.login']>('POST', 'session', args),
  show: () => request<Results['session.show']>('GET', 'session'),
  delete: () => request<Results['session.logout']>('DELETE', 'session'),
};

/** Uses XMLHttpRequest, as fetch() does not report the progress of an upload. */
export function upload(
  path: string,
  file: File,
  signal: AbortSignal,
  progress: (bytes: number) => void,
) {
  return new Promise<XMLHttpRequest>((resolve, reject) => {
    const xhr = new XMLHttpRequest();
    xhr.open('PUT', `/api/v1/${path}`);
    xhr.setRequestHeader('Content-Type', 'application/octet-stream');
    xhr.upload.onprogress = (event) => progress(event.loaded);
    xhr.onload = () => resolve(xhr);
    xhr.onerror = () => reject(unreachable());
    xhr.onabort = () => reject(new ApiError(0, t('Cancelled')));
    signal.addEventListener('abort', () => xhr.abort());
    xhr.send(file);
  }).then((xhr) => parse(xhr.status, xhr.responseText));
}

export const openSocket = (path: string) =>
  new WebSocket(`${location.origin.replace(/^http/, 'ws')}/api/v1/${path}`);

export const messageOf = (error: unknown) =>
  error instanceof Error ? error.message : String(error);
