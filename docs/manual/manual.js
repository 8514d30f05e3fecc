// SPDX-License-Identifier: GPL-2.0-or-later
// What screen readers and keyboards need, and the theme leaves out.
addEventListener('load', () => {
  document.querySelector('.md-search')?.setAttribute('aria-label', 'Search');
  document.querySelector('.md-search__scrollwrap')?.setAttribute('tabindex', '0');
  for (const wide of document.querySelectorAll('pre > code, .md-typeset__scrollwrap'))
    if (wide.scrollWidth > wide.clientWidth) wide.tabIndex = 0;
});
