// A canary's changes, and the controls that widen it, promote it or roll it back.
import { html, useLayoutEffect, useState } from '../../ui.js';
import { Plain, perform } from '../../parts.js';
import { t } from '../../text/text.js';
import { colorOf } from './bar.js';
import { InlineChange } from './value.js';

const PERCENT_STEPS = [10, 25, 50, 75, 100];

/** The second click of a double click would repeat an action, or hit "Promote" where "Widen" just was. */
const ignoreRepeat = (event) => event.detail > 1 && event.stopPropagation();

/** The first canary starts the release bar, so the user can drag its edge across more instances. */
export function Canary({ canary, view, isFirst, canWrite }) {
  const { release, labels, percent, rejected, sizes } = canary;
  const total = view.count;
  const [count, setCount] = useState(canary.count);
  useLayoutEffect(() => setCount(canary.count), [canary.count]);
  const selector = Object.entries(labels)
    .map(([name, value]) => `${name}=${value}`)
    .join(', ');
  const hasHandle = canWrite && isFirst && !selector && total > 1;
  const isWidening = hasHandle && count > canary.count;
  const [isForced, setForced] = useState(false);
  const run = (name, fields = {}) =>
    perform('settings', name, { thing: view.thing, based_on: view.token, release, ...fields });
  const promote = () => run('promote', { force: Number(isForced) });
  return html`<div class="canary" onClickCapture=${ignoreRepeat}>
    ${hasHandle && html`<${Handle} release=${release} from=${canary.count} to=${count} total=${total} sizes=${sizes} set=${setCount} />`}
    <div class="bar wrap">
      ${
        isWidening
          ? html`<p>${t('settings.would-run', count, total, release)}</p>`
          : html`<p>
        ${selector && html`<b><${Plain} text=${t('settings.canary-selector', release, selector)} /></b> `}
        ${canary.changes.map((each) => html`<${InlineChange} key=${each.path} change=${each} />`)}
        ${canary.more > 0 && `${t('settings.more-changes', canary.more)} `}${hasHandle && t('settings.drag-hint')}</p>`
      }
      ${
        canWrite &&
        !hasHandle &&
        html`<${PercentSteps} release=${release} percent=${percent}
        choose=${(step) => run('widen', { percent: String(step) })} />`
      }
      ${isWidening && html`<button onClick=${() => setCount(canary.count)}>${t('cancel')}</button>`}
      ${isWidening && count < total && html`<button class="main" onClick=${() => run('widen', { count })}>${t('settings.widen', count)}</button>`}
      ${canWrite && !isWidening && html`<button onClick=${() => run('end')}>${t('settings.roll-back-canary')}</button>`}
      ${
        canWrite &&
        (!isWidening || count === total) &&
        html`<button class=${isWidening ? 'main' : ''} disabled=${rejected > 0 && !isForced} onClick=${promote}>${t('settings.promote', total)}</button>`
      }
    </div>
    ${
      canWrite &&
      rejected > 0 &&
      html`<label class="force"><input type="checkbox" checked=${isForced} onChange=${() => setForced(!isForced)} />
        ${t('settings.force', release, rejected)}</label>`
    }</div>`;
}

/** Return the next possible size from `size`, in the direction of the move. Instances of one name join together. */
function snap(size, previous, sizes) {
  if (!sizes) return size;
  return (size > previous ? sizes.find((each) => each >= size) : sizes.findLast((each) => each <= size)) ?? 0;
}

function Handle({ release, from, to, total, sizes, set }) {
  const drag = (event) => {
    const wanted = Math.max(from, snap(Number(event.target.value), to, sizes));
    event.target.value = String(wanted);
    set(wanted);
  };
  return html`<div class="canary-handle" style=${{ '--from': from / total, '--to': to / total }}><i class=${colorOf(release)}></i>
    <input type="range" min="0" max=${total} value=${to} aria-label=${t('settings.canary-size', release)}
      aria-valuetext=${t('settings.some-of', to, total)} onInput=${drag} /></div>`;
}

/** The share of eligible instances, for a canary that has no handle. */
function PercentSteps({ release, percent, choose }) {
  return html`<div class="choice" role="radiogroup" aria-label=${t('settings.canary-percent', release)}>
    ${PERCENT_STEPS.map(
      (step) => html`<button role="radio" aria-checked=${Math.round(percent) === step}
      onClick=${() => choose(step)}>${step}%</button>`,
    )}</div>`;
}
