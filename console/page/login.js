// The login form. The console keeps each user's etcd credentials in memory until the session ends.
import { html, useLayoutEffect, useRef, useState } from './ui.js';
import { act } from './connection.js';
import { explain } from './errors.js';
import { Wheel } from './parts.js';
import { t } from './text/text.js';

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
      setProblem(error.trouble?.kind === 'login' ? t('login.wrong') : explain(error));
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
