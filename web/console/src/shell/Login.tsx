// SPDX-License-Identifier: GPL-2.0-or-later
import { Button, Checkbox, PasswordInput, TextInput, Title } from '@mantine/core';
import { useEffect, useState, type SubmitEvent } from 'react';
import { ApiError, call, cookie, sessionStore } from '../api/client';
import { queryClient } from '../api/queries';
import { beginSso } from '../api/sso';
import { t } from '../i18n';
import { closeDialog, useSubmit } from '../ui/dialogs';
import { Notice } from '../ui/states';
import { Preferences } from './Preferences';
import { SecondFactor, type Challenge } from './SecondFactor';

class NotInvited extends Error {}

/** Returns the next step, if the password is not enough. */
async function logIn(
  login: Challenge,
  enrolls: boolean,
  invitation: string,
): Promise<Challenge | undefined> {
  try {
    if (enrolls) return { ...login, offer: await call('session.enroll', { ...login, invitation }) };
    sessionStore.set({ session: await cookie.create(login) });
    return undefined;
  } catch (error) {
    const { status, code } = error instanceof ApiError ? error : { status: 0, code: '' };
    if (code === 'ENOKEY') return login;
    if (code === 'EKEYREJECTED' && !enrolls) return logIn(login, true, invitation);
    if (code === 'EKEYREJECTED')
      throw new NotInvited(
        t('You need a valid invitation from an administrator to set up your second factor.'),
        { cause: error },
      );
    if (status === 401) throw new Error(t('Wrong user name or password.'), { cause: error });
    if (status === 429)
      throw new Error(t('Too many failed logins. Wait a while, then try again.'), { cause: error });
    throw error;
  }
}

function SingleSignOn() {
  const { ssoError } = sessionStore.useValue();
  const [offered, setOffered] = useState(false);
  const { busy, error, run } = useSubmit();
  useEffect(() => {
    call('session.methods', {}).then(
      ({ sso }) => setOffered(sso),
      () => undefined,
    );
  }, []);
  return (
    <>
      {offered && (
        <Button variant="default" loading={busy} onClick={() => run(beginSso)}>
          {t('Single sign-on')}
        </Button>
      )}
      {(error || ssoError) && <Notice>{error || ssoError}</Notice>}
    </>
  );
}

function Password({ onChallenge }: { onChallenge: (challenge?: Challenge) => void }) {
  const { expired } = sessionStore.useValue();
  const [user, setUser] = useState('');
  const [password, setPassword] = useState('');
  const [enrolls, setEnrolls] = useState(false);
  const [invitation, setInvitation] = useState('');
  const { busy, error, run } = useSubmit();
  const onSubmit = (event: SubmitEvent) => {
    event.preventDefault();
    run(() =>
      logIn({ user: user.trim(), password }, enrolls, invitation.trim())
        .then(onChallenge, (failure: unknown) => {
          if (failure instanceof NotInvited) setEnrolls(true);
          throw failure;
        })
        .finally(() => setPassword('')),
    );
  };
  return (
    <form className="column" onSubmit={onSubmit}>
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
      <Checkbox
        size="xs"
        label={t('Set up a second factor')}
        checked={enrolls}
        onChange={(event) => setEnrolls(event.target.checked)}
      />
      {enrolls && (
        <TextInput
          label={t('Invitation')}
          description={t('From an administrator, if a second factor is required')}
          autoComplete="off"
          value={invitation}
          onChange={(event) => setInvitation(event.target.value)}
        />
      )}
      {error && <Notice>{error}</Notice>}
      <Button type="submit" loading={busy} mt="xs">
        {t('Log in')}
      </Button>
      <SingleSignOn />
    </form>
  );
}

export function Login() {
  const [challenge, setChallenge] = useState<Challenge>();
  useEffect(() => {
    // The next user must not see what the last one has loaded.
    queryClient.clear();
    closeDialog();
    document.title = 'Botella';
  }, []);
  return (
    <main className="login">
      <div className="card">
        <div className="row">
          <img src="/icon.svg" alt="" width={36} />
          <Title order={1} fz={24}>
            Botella
          </Title>
        </div>
        {challenge ? (
          <SecondFactor challenge={challenge} onCancel={() => setChallenge(undefined)} />
        ) : (
          <Password onChallenge={setChallenge} />
        )}
      </div>
      <div className="row">
        <Preferences />
      </div>
    </main>
  );
}
