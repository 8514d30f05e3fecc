// SPDX-License-Identifier: GPL-2.0-or-later
import { Button, PasswordInput, TextInput, Title } from '@mantine/core';
import { useEffect, useState, type FormEvent } from 'react';
import { ApiError, cookie, sessionStore } from '../api/client';
import { queryClient } from '../api/queries';
import { t } from '../i18n';
import { closeDialog, useSubmit } from '../ui/dialogs';
import { Notice } from '../ui/states';
import { Preferences } from './Preferences';

async function logIn(user: string, password: string) {
  try {
    sessionStore.set({ session: await cookie.create({ user, password }) });
  } catch (error) {
    const status = error instanceof ApiError ? error.status : 0;
    if (status === 401) throw new Error(t('Wrong user name or password.'));
    if (status === 429) throw new Error(t('Too many failed logins. Wait a while, then try again.'));
    throw error;
  }
}

export function Login() {
  const { expired } = sessionStore.useValue();
  const [user, setUser] = useState('');
  const [password, setPassword] = useState('');
  const { busy, error, run } = useSubmit();
  useEffect(() => {
    // The next user must not see what the last one has loaded.
    queryClient.clear();
    closeDialog();
    document.title = 'Botella';
  }, []);

  const onSubmit = (event: FormEvent) => {
    event.preventDefault();
    run(() => logIn(user.trim(), password).finally(() => setPassword('')));
  };
  return (
    <main className="login">
      <form className="card" onSubmit={onSubmit}>
        <div className="row">
          <img src="/icon.svg" alt="" width={36} />
          <Title order={1} fz={24}>
            Botella
          </Title>
        </div>
        {expired && !error && (
          <Notice color="blue">{t('Your session has ended. Log in to continue.')}</Notice>
        )}
        <TextInput
          label={t('User name')}
          description={t('A local account, or user@domain')}
          autoComplete="username"
          autoCapitalize="none"
          autoFocus
          required
          withAsterisk={false}
          value={user}
          onChange={(event) => setUser(event.target.value)}
        />
        <PasswordInput
          label={t('Password')}
          autoComplete="current-password"
          required
          withAsterisk={false}
          value={password}
          onChange={(event) => setPassword(event.target.value)}
        />
        {error && <Notice>{error}</Notice>}
        <Button type="submit" loading={busy} mt="xs">
          {t('Log in')}
        </Button>
      </form>
      <div className="row">
        <Preferences />
      </div>
    </main>
  );
}
