// Each person has their own etcd login. It is kept in the console's memory, and ends with the session.
import { html, useLayoutEffect, useRef, useState } from './ui.js';
import { Refused, act } from './connection.js';
import { Wheel } from './parts.js';
import { t } from './text/text.js';

export function LogIn({ done }) {
  const [wrong, setWrong] = useState('');
  const userField = useRef();
  // The autofocus attribute would act a frame later, and only once per page load.
  useLayoutEffect(() => userField.current.focus(), []);
  const submit = async (event) => {
    event.preventDefault();
    const { user, password } = Object.fromEntries(new FormData(event.target));
    try {
      await act('login', '', { user, password });
      done();
    } catch (error) {
      const { kind, text } = error instanceof Refused ? error.trouble : { kind: 'between', text: '' };
      setWrong(t({ login: 'login.wrong', away: 'login.away' }[kind] ?? `trouble.${kind}`, text));
    }
  };
  return html`<main class="outside"><${Wheel} size=${40} /><h1>${t('login.title')}</h1>
    <form onSubmit=${submit}>
      <label>${t('login.user')}<input ref=${userField} name="user" autocomplete="username" required /></label>
      <label>${t('login.password')}<input name="password" type="password" autocomplete="current-password" /></label>
      <p class="is-bad" role="alert">${wrong}</p>
      <button class="main">${t('login')}</button>
    </form></main>`;
}
