// SPDX-License-Identifier: GPL-2.0-or-later
// xterm.js creates style elements and style attributes, which the content security policy forbids.
// It is given a document whose elements apply the same styles through the CSS object model.

/** Stands in for a style element: its text goes into a constructed style sheet. */
function styleElement() {
  const sheet = new CSSStyleSheet();
  const element = document.createElement('template');
  document.adoptedStyleSheets = [...document.adoptedStyleSheets, sheet];
  Object.defineProperty(element, 'textContent', { set: (text: string) => sheet.replaceSync(text) });
  element.remove = () => {
    document.adoptedStyleSheets = document.adoptedStyleSheets.filter((one) => one !== sheet);
  };
  return element;
}

function setAttribute(this: HTMLElement, name: string, value: string) {
  if (name === 'style') this.style.cssText = value;
  else Element.prototype.setAttribute.call(this, name, value);
}

const createElement = (tag: string) =>
  tag === 'style' ? styleElement() : Object.assign(document.createElement(tag), { setAttribute });

export const cssomDocument = new Proxy(document, {
  get(target, key): unknown {
    if (key === 'createElement') return createElement;
    const value: unknown = Reflect.get(target, key);
    return typeof value === 'function' ? value.bind(target) : value;
  },
});
