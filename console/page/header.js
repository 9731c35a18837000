// The top of every screen: whose cluster this is, the names of the screens, language and colours.
import { html } from './ui.js';
import { act } from './connection.js';
import { Plain, Wheel, useCurrentInView } from './parts.js';
import { href } from './route.js';
import { language, speak, t } from './text/text.js';

const system = matchMedia('(prefers-color-scheme: dark)');
const theme = () => localStorage.getItem('theme') || (system.matches ? 'dark' : 'light');
const paint = () => {
  document.documentElement.dataset.theme = theme();
};
paint();
system.addEventListener('change', paint);

/** The page begins anew, so that nothing of this person stays in it. */
const logOut = () => act('logout', '', {}).finally(() => location.reload());

export function Header({ place, screens, name, at, setAt, find, redraw, turning }) {
  const nav = useCurrentInView(name);
  const other = language === 'zh' ? 'en' : 'zh';
  const next = theme() === 'dark' ? 'light' : 'dark';
  const change = (action) => () => {
    action();
    redraw();
  };
  const colour = () => {
    localStorage.setItem('theme', next);
    paint();
  };
  return html`<header>
    <a class="brand" href=${href('overview')}><${Wheel} size=${22} turning=${turning} /><b>${place.name}</b>
      ${place.production && html`<span>${t('production')}</span>`}
      ${!place.write && html`<span title=${t('read-only.why')}>${t('read-only')}</span>`}</a>
    <nav ref=${nav} aria-label=${t('screens')}>${screens.map(
      (each) => html`<a href=${href(each, '', at)} aria-current=${each === name ? 'page' : undefined}>${t(each)}</a>`,
    )}</nav>
    <div class="tools">
      ${at !== null && html`<button class="to-now" onClick=${() => setAt(null)}>${t('back')}</button>`}
      <button class="find" onClick=${find}>${t('find')}<kbd>/</kbd></button>
      <button lang=${other === 'zh' ? 'zh-Hans' : 'en'} onClick=${change(() => speak(other))}>${other === 'zh' ? '中文' : 'English'}</button>
      <button onClick=${change(colour)}>${t(next)}</button>
      ${place.logged_in && html`<button class="log-out" onClick=${logOut}><${Plain} text=${t('logout', place.user)} /></button>`}
    </div>
  </header>`;
}
