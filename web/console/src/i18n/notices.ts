// SPDX-License-Identifier: GPL-2.0-or-later
// Alarms and events in the user's language.  build.sh generates kinds.ts from api/notices.def.
import { translations } from '.';
import type { Alarm as Listed } from '../api/types';
import { bytes, duration } from '../lib/format';
import { render, type Formats, type Values } from '../lib/message';
import { stateLabel } from './labels';

const FORMATS: Formats = {
  size: (value) => bytes(Number(value)),
  duration: (value) => duration(Number(value)),
  state: (value) => stateLabel(String(value)).toLowerCase(),
};

export interface Alarm {
  text: string;
  id?: string;
  kind?: string;
  severity?: string;
  /** The reporter, if it is not the host that answers. */
  host?: string;
  values?: object;
  subjects?: Listed['subjects'];
}

function translate(message: string | undefined, values: Values) {
  return typeof message === 'string' ? render(message, values, FORMATS) : undefined;
}

export function alarmText({ text, kind = '', host, values }: Alarm) {
  const translated = translate(translations()?.alarms[kind], { ...values });
  return translated && host ? `host ${host}: ${translated}` : (translated ?? text);
}

/** An event without a severity is from before 0.3.0.  Like a truncated one, it lacks values. */
export function eventText(event: { event: string; text?: string }) {
  const values: Values = { ...event };
  if (!values.severity || values.truncated) return event.text;
  values.guest = values.guest_was ?? values.guest;
  return translate(translations()?.events[event.event], values) ?? event.text;
}
