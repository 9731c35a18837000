// Controls that create applications and environments, and import, export, compare and copy settings.
import { html, useLayoutEffect, useRef, useState } from '../../ui.js';
import { t } from '../../text/text.js';
import { Create } from './creating.js';
import { Compare, Copy } from './environments.js';
import { Export, Import } from './exchange.js';

export function NewApplication({ isFirst = false, place, at, go }) {
  const [isOpen, setOpen] = useState(false);
  if (!place.write) return isFirst && html`<p class="quiet new-application">${t('manage.read-only')}</p>`;
  if (at) return null;
  return html`<div class="new-application">
    <button class=${isFirst ? 'main' : ''} onClick=${() => setOpen(true)}>${t('manage.new-app')}</button>
    ${isOpen && html`<${Create} close=${() => setOpen(false)} go=${go} />`}</div>`;
}

/** The menu of an application. `release` is the release on the screen, and `canWrite` is for its environment. */
export function Tools({ view, release, place, at, canWrite, go }) {
  const [dialog, setDialog] = useState(null);
  const [app, env] = view.thing.split('/');
  const envs = view.apps.filter((each) => each.app === app).map((each) => each.thing.split('/')[1]);
  const others = envs.filter((each) => each !== env);
  const other = others.find((each) => each !== 'default') ?? others[0];
  const canPublish = place.write && !at;
  const close = () => setDialog(null);
  const copy = (pair) => setDialog({ Component: Copy, pair });
  const items = [
    canWrite && { label: t('manage.import-item'), Component: Import },
    release > 0 && { label: t('manage.export-item'), Component: Export },
    other && !at && { label: t('manage.compare-item'), Component: Compare, pair: [other, env] },
    other && canPublish && { label: t('manage.copy-item'), Component: Copy, pair: [other, env] },
    canPublish && { label: t('manage.add-env-item'), Component: Create },
  ].filter(Boolean);
  return html`${items.length > 0 && html`<${Menu} label=${t('manage.more')} items=${items} choose=${setDialog} />`}
    ${
      dialog &&
      html`<${dialog.Component} app=${app} env=${env} envs=${envs} pair=${dialog.pair} release=${release} isPast=${Boolean(at)}
        copy=${canPublish && copy} close=${close} go=${go} />`
    }`;
}

/** A button that opens a list of buttons. The page's arrow keys move through any list. */
function Menu({ label, items, choose }) {
  const [isOpen, setOpen] = useState(false);
  const menu = useRef();
  const dismiss = () => {
    setOpen(false);
    menu.current.firstElementChild.focus();
  };
  useLayoutEffect(() => {
    if (!isOpen) return undefined;
    menu.current.querySelector('li button').focus();
    menu.current.querySelector('ul').scrollIntoView({ block: 'nearest' });
    const leave = (event) => menu.current.contains(event.target) || setOpen(false);
    const events = ['pointerdown', 'focusin'];
    for (const name of events) addEventListener(name, leave);
    return () => events.forEach((name) => removeEventListener(name, leave));
  }, [isOpen]);
  const press = (event) => {
    if (!isOpen || event.key !== 'Escape') return;
    event.stopPropagation(); // Escape would also return the timeline to the present
    dismiss();
  };
  const pick = (item) => {
    dismiss();
    choose(item);
  };
  return html`<div class="manage-menu" ref=${menu} onKeyDown=${press}>
    <button aria-expanded=${isOpen} onClick=${() => setOpen(!isOpen)}>${label}</button>
    ${isOpen && html`<ul>${items.map((item) => html`<li key=${item.label}><button onClick=${() => pick(item)}>${item.label}</button></li>`)}</ul>`}</div>`;
}
