// The Users screen: users, roles, and who has access to a key or prefix.
import { html } from '../ui.js';
import { Plain, Title } from '../parts.js';
import { t, tell } from '../text/text.js';

export const Screen = ({
  view,
  options,
  setOptions,
  isPast,
}) => html`<div class="stage full"><${Title} title=${view.title} />
  ${isPast && html`<p class="quiet">${t('users.now')}</p>`}
  <section class="who"><label><h2>${t('users.ask')}</h2><input value=${options.key ?? ''} placeholder=${t('users.example')} spellcheck=${false} autocomplete="off"
    onInput=${(event) => setOptions({ key: event.target.value })} /></label>
    <div aria-live="polite">${options.key && view.answer && html`<${Answer} answer=${view.answer} enabled=${view.enabled} />`}</div></section>
  ${view.users.length + view.roles.length > 0 && html`<div class="rights"><${Users} users=${view.users} /><${Roles} roles=${view.roles} /></div>`}
  ${view.cut && html`<p class="quiet">${t('users.cut')}</p>`}</div>`;

const Answer = ({
  answer,
  enabled,
}) => html`<p class="lead"><b>${tell(answer.lead)}</b> ${!enabled && answer.access.length > 0 && t('users.if-on')}</p>
  ${
    answer.access.length > 0 &&
    html`<table class="access"><thead><tr>${['user', 'read', 'write', 'through'].map((name) => html`<th>${t(`users.${name}`)}</th>`)}</tr></thead>
    <tbody>${answer.access.map(
      ({
        user,
        read,
        write,
        roles,
      }) => html`<tr key=${user}><td><b><${Plain} text=${user} /></b></td><td>${t(`users.${read}`)}</td><td>${t(`users.${write}`)}</td
      ><td><${Plain} text=${roles.join(', ')} /></td></tr>`,
    )}</tbody></table>`
  }
  ${answer.count > answer.access.length && html`<p class="quiet">${t('users.more', answer.count - answer.access.length)}</p>`}`;

const Users = ({
  users,
}) => html`<div><h2>${t('users.users')}</h2><table><thead><tr><th>${t('users.user')}</th><th>${t('users.roles')}</th></tr></thead>
  <tbody>${users.map(({ name, roles }) => html`<tr key=${name}><td><b><${Plain} text=${name} /></b></td><td>${roles.length ? html`<${Plain} text=${roles.join(', ')} />` : t('users.no-role')}</td></tr>`)}</tbody></table></div>`;

/** The key, prefix or range of a permission. */
function Keys({ kind, name, end }) {
  if (kind === 'all') return t('users.every-key');
  const text = { prefix: `${name}…`, from: t('users.from', name), range: t('users.to', name, end) }[kind] ?? name;
  return html`<span class="mono"><${Plain} text=${text} /></span>`;
}

const allowed = ({ read, write }) =>
  t(read && write ? 'users.read-write' : read ? 'users.only-read' : 'users.only-write');

const Roles = ({
  roles,
}) => html`<div><h2>${t('users.roles')}</h2><table><thead><tr><th>${t('users.role')}</th><th>${t('users.keys')}</th><th>${t('users.may-do')}</th></tr></thead>
  ${roles.map(
    ({ name, may, count }) =>
      html`<tbody key=${name}>${(may.length ? may : [null]).map(
        (each, i) => html`<tr><td>${i === 0 && html`<b><${Plain} text=${name} /></b>`}</td>
    <td>${each ? html`<${Keys} ...${each} />` : t('users.nothing')}${i === may.length - 1 && count > may.length && html` <small>${t('users.more', count - may.length)}</small>`}</td><td>${each && allowed(each)}</td></tr>`,
      )}</tbody>`,
  )}</table></div>`;
