// SPDX-License-Identifier: GPL-2.0-or-later
import '@mantine/core/styles.css';
import '@mantine/notifications/styles.css';
import '@xterm/xterm/css/xterm.css';
import 'uplot/dist/uPlot.min.css';
import './style.css';

import { MantineProvider } from '@mantine/core';
import { Notifications } from '@mantine/notifications';
import { QueryClientProvider } from '@tanstack/react-query';
import { useEffect } from 'react';
import { createRoot } from 'react-dom/client';
import { sessionStore } from './api/client';
import { queryClient } from './api/queries';
import { language } from './i18n';
import { Login } from './shell/Login';
import { Shell } from './shell/Shell';

function App() {
  const current = language.useValue();
  const { session } = sessionStore.useValue();
  useEffect(() => {
    document.documentElement.lang = current;
  }, [current]);
  return session ? <Shell key={current} session={session} /> : <Login key={current} />;
}

// The content security policy forbids style elements, so the theme's variables are in style.css.
// For the same reason, Mantine's Grid, Flex, AppShell and responsive props cannot be used.
createRoot(document.getElementById('root') ?? document.body).render(
  <MantineProvider defaultColorScheme="auto" withCssVariables={false} withGlobalClasses={false}>
    <QueryClientProvider client={queryClient}>
      <Notifications position="bottom-right" limit={4} />
      <App />
    </QueryClientProvider>
  </MantineProvider>,
);
