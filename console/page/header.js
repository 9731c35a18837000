// The header: the cluster's name, the navigation, and the language and theme switches.
import { html } from './ui.js';
import { act } from './connection.js';
import { Plain, Wheel, useCurrentInView } from './parts.js';
import { href } from './route.js';
import { language, setLanguage, t } from './text/text.js';

const systemDark = matchMedia('(prefers-color-scheme: dark)');
const theme = () => localStorage.getItem('theme') || (systemDark.matches ? 'dark' : 'light');
const applyTheme = () => {
  document.documentElement.dataset.theme = theme();
};
applyTheme();
systemDark.addEventListener('change', applyTheme);

/** Log out and reload, so that none of the user's data stays in the page. */
const logOut = () => act('logout', '', {}).finally(() => location.reload());

export function Header({ place, screens, name, at, setAt, find, rerender, isLive }) {
  const nav = useCurrentInView(name);
  const otherLanguage = language === 'zh' ? 'en' : 'zh';
  const otherTheme = theme() === 'dark' ? 'light' : 'dark';
  const switchLanguage = () => {
    setLanguage(otherLanguage);
    rerender();
  };
  const switchTheme = () => {
    localStorage.setItem('theme', otherTheme);
    applyTheme();
    rerender();
  };
  return html`<header>
    <a class="brand" href=${href('overview')}><${Wheel} size=${22} turning=${isLive} /><b>${place.name}</b>
      ${place.demo && html`<span title=${t('demo.about')}>${t('demo')}</span>`}
      ${place.production && html`<span>${t('production')}</span>`}
      ${!place.write && html`<span title=${t('error.read-only')}>${t('read-only')}</span>`}</a>
    <nav ref=${nav} aria-label=${t('screens')}>${screens.map(
      (each) => html`<a href=${href(each, '', at)} aria-current=${each === name ? 'page' : undefined}>${t(each)}</a>`,
    )}</nav>
    <div class="tools">
      ${at !== null && html`<button class="to-now" onClick=${() => setAt(null)}>${t('back')}</button>`}
      <button class="find" onClick=${find}>${t('find')}<kbd>/</kbd></button>
      <button lang=${otherLanguage === 'zh' ? 'zh-Hans' : 'en'} onClick=${switchLanguage}>${otherLanguage === 'zh' ? '中文' : 'English'}</button>
      <button onClick=${switchTheme}>${t(otherTheme)}</button>
      ${place.logged_in && html`<button class="log-out" onClick=${logOut}><${Plain} text=${t('logout', place.user)} /></button>`}
    </div>
  </header>`;
}
