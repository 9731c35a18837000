// The login form. The console keeps each user's etcd credentials in memory until the session ends.
import { html, useLayoutEffect, useRef, useState } from './ui.js';
import { act } from './connection.js';
import { explain } from './errors.js';
import { Wheel } from './parts.js';
import { t } from './text/text.js';

const UNAVAILABLE_CAUSES = ['timeout', 'aborted', 'connection-lost', 'stale-read', 'no-space'];

/** Return the message for a failed login. The usual messages for an outage refer to Overview, which needs a login. */
function explainLogin(error) {
  const { kind, cause } = error.trouble ?? {};
  if (kind === 'login') return t('login.wrong');
  if (cause === 'no-leader') return t('login.no-leader');
  return UNAVAILABLE_CAUSES.includes(cause) ? t('login.unavailable') : explain(error);
}

export function Login({ onLogin }) {
  const [problem, setProblem] = useState('');
  const userField = useRef();
  // The autofocus attribute would act a frame later, and only once per page load.
  useLayoutEffect(() => userField.current.focus(), []);
  const submit = async (event) => {
    event.preventDefault();
    const { user, password } = Object.fromEntries(new FormData(event.target));
    try {
      await act('login', '', { user, password });
      onLogin();
    } catch (error) {
      setProblem(explainLogin(error));
    }
  };
  return html`<main class="outside"><${Wheel} size=${40} /><h1>${t('login.title')}</h1>
    <form onSubmit=${submit}>
      <label>${t('login.user')}<input ref=${userField} name="user" autocomplete="username" required /></label>
      <label>${t('login.password')}<input name="password" type="password" autocomplete="current-password" /></label>
      <p class="is-bad" role="alert">${problem}</p>
      <button class="main">${t('login')}</button>
    </form></main>`;
}
