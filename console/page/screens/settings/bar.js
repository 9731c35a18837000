// The release bar, which shows the instances in the colors of their releases.
import { html } from '../../ui.js';
import { t } from '../../text/text.js';

export const colorOf = (release) => (release === null ? 'none' : `r${release % 5}`);

/** A button per release, which lists its instances. In a small fleet, each instance has its own cell. */
export function ReleaseBar({ groups, select }) {
  if (!groups.length) return null;
  return html`<div class="band" role="group" aria-label=${t('settings.release-bar')}>${groups.map(
    ({ release, count, names }) => {
      const label = t('settings.group', release, count);
      return html`<button key=${release} style=${{ flexGrow: count }} aria-label=${label} aria-haspopup="dialog"
        onClick=${() => select(release ?? 'none')}>${(names.length ? names : [label]).map(
          (name) => html`<i class=${colorOf(release)} title=${name}></i>`,
        )}<b>${release}</b></button>`;
    },
  )}</div>`;
}

/** A decorative miniature of the bar. `counts` has `[release, instance count]` pairs. */
export const ThinBar = ({ counts }) =>
  html`<div class="band thin" aria-hidden="true">${counts.map(
    ([release, count]) => html`<i class=${colorOf(release)} style=${{ flexGrow: count }}></i>`,
  )}</div>`;
