// SPDX-License-Identifier: GPL-2.0-or-later
// Renders the message of an alarm or event.  api/message.h describes the fields.
export type Values = Record<string, unknown>;
export type Formats = Record<string, (value: unknown) => string>;

/** The index of the first `wanted` outside nested braces, or the length. */
function find(text: string, wanted: string) {
  let at = 0;
  for (let depth = 0; at < text.length && (depth > 0 || text[at] !== wanted); at++)
    depth += Number(text[at] === '{') - Number(text[at] === '}');
  return at;
}

function plain(value: unknown): string {
  if (Array.isArray(value)) return value.map(plain).join(', ') || '-';
  return typeof value === 'number' || (typeof value === 'string' && value) ? String(value) : '-';
}

function field(source: string, values: Values, formats: Formats) {
  const [, key = '', format = '', word, parts] =
    /^(\w*)(?::(\w+))?(?:=([^?]*))?(?:\?(.*))?/.exec(source) ?? [];
  const value = values[key];
  if (parts === undefined) return (formats[format] ?? plain)(value);
  const tested = Array.isArray(value) ? value.length : value;
  const holds = word === undefined ? tested : plain(tested) === word;
  const bar = find(parts, '|');
  return render(holds ? parts.slice(0, bar) : parts.slice(bar + 1), values, formats);
}

export function render(message: string, values: Values, formats: Formats): string {
  const open = message.indexOf('{');
  if (open < 0) return message;
  const rest = message.slice(open + 1);
  const close = find(rest, '}');
  return (
    message.slice(0, open) +
    field(rest.slice(0, close), values, formats) +
    render(rest.slice(close + 1), values, formats)
  );
}
