// SPDX-License-Identifier: GPL-2.0-or-later
// Texts are written in English where they are used.  tsc refuses one that es.ts lacks.
import { createStore } from '../lib/store';
import type { es } from './es';

export type Text = keyof typeof es;
export const LANGUAGES = { en: 'English', es: 'Español' };
export type Language = keyof typeof LANGUAGES;

const STORAGE_KEY = 'botella-language';

function preferred(): Language {
  const wishes = [localStorage.getItem(STORAGE_KEY) ?? '', ...navigator.languages];
  return (
    wishes.map((wish) => wish.slice(0, 2)).find((wish): wish is Language => wish in LANGUAGES) ??
    'en'
  );
}

/** The application is rendered anew when this changes, so t() need not be a hook. */
export const language = createStore(preferred());

let spanish: typeof import('./spanish') | undefined;
/** The texts of the present language, unless that is English. */
export const translations = () => (language.get() === 'es' ? spanish : undefined);

/** English stays if the texts cannot be loaded. */
export async function loadLanguage(wanted = language.get()) {
  if (wanted === 'es') spanish ??= await import('./spanish').catch(() => undefined);
  language.set(spanish ? wanted : 'en');
}

export function setLanguage(next: Language) {
  localStorage.setItem(STORAGE_KEY, next);
  void loadLanguage(next);
}

/** The browser's regional variant of the language, for dates and numbers. */
export const locale = () =>
  navigator.languages.find((one) => one.startsWith(language.get()) && /^[\w-]+$/.test(one)) ??
  language.get();

/** Translates `text` and fills in its {placeholders}.  In "one|other", `count` selects the form. */
export function t(text: Text, values: Record<string, string | number> = {}): string {
  const [one = '', other = one] = (translations()?.es[text] ?? text).split('|');
  return (values.count === 1 ? one : other).replace(/\{(\w+)\}/g, (_, name: string) =>
    String(values[name] ?? ''),
  );
}
