// A canary's changes, and the controls that widen it, promote it or roll it back.
import { html, useEffect, useLayoutEffect, useState } from '../../ui.js';
import { Plain, perform } from '../../parts.js';
import { t } from '../../text/text.js';
import { colorOf } from './bar.js';
import { InlineChange } from './value.js';

const PERCENT_STEPS = [10, 25, 50, 75, 100];
const VACANCY_MS = 2000;

/** The second click of a double click would repeat an action, or hit "Promote" where "Widen" just was. */
const ignoreRepeat = (event) => event.detail > 1 && event.stopPropagation();

/**
 * A canary may take the place of another an instant before the click, and the request would have a valid token.
 * So the controls are hidden until the user acknowledges the new order.
 */
export function Canaries({ view, canWrite }) {
  const numbers = view.trials.map((each) => each.release);
  const [seen, setSeen] = useState(numbers);
  const hasMoved = canWrite && numbers.some((number, i) => i < seen.length && number !== seen[i]);
  useEffect(() => {
    if (hasMoved) return;
    // The user may still aim at a place that has just become vacant
    const timer = setTimeout(() => setSeen(numbers), numbers.length < seen.length ? VACANCY_MS : 0);
    return () => clearTimeout(timer);
  }, [numbers.join(), hasMoved]);
  return html`${view.trials.map(
    (each, i) =>
      html`<${Canary} key=${each.release} canary=${each} view=${view} canWrite=${canWrite && !hasMoved} isFirst=${i === 0} />`,
  )}
  ${
    hasMoved &&
    html`<div class="stuck" role="status"><p><b>${t('settings.canaries-changed', numbers)}</b></p>
      <button onClick=${() => setSeen(numbers)}>${t('settings.show-controls')}</button></div>`
  }`;
}

/** The first canary starts the release bar, so the user can drag its edge across more instances. */
function Canary({ canary, view, isFirst, canWrite }) {
  const { release, labels, percent, rejected, overwrites, sizes } = canary;
  const total = view.count;
  const [count, setCount] = useState(canary.count);
  useLayoutEffect(() => setCount(canary.count), [canary.count]);
  const selector = Object.entries(labels)
    .map(([name, value]) => `${name}=${value}`)
    .join(', ');
  const hasHandle = canWrite && isFirst && !selector && total > 1;
  const isWidening = hasHandle && count > canary.count;
  // The override applies only to the reasons that the user has read
  const reasons = rejected || overwrites.length ? JSON.stringify([rejected > 0, overwrites]) : '';
  const [accepted, setAccepted] = useState('');
  const isForced = reasons !== '' && accepted === reasons;
  const run = (name, fields = {}) =>
    perform('settings', name, { thing: view.thing, based_on: view.token, release, ...fields });
  const promote = () => run('promote', { force: Number(isForced) });
  const widen = (limit) => run('widen', { ...limit, force: Number(isForced) });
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
        choose=${(step) => widen({ percent: String(step) })} />`
      }
      ${isWidening && html`<button onClick=${() => setCount(canary.count)}>${t('cancel')}</button>`}
      ${isWidening && count < total && html`<button class="main" onClick=${() => widen({ count })}>${t('settings.widen', count)}</button>`}
      ${canWrite && !isWidening && html`<button onClick=${() => run('end')}>${t('settings.roll-back-canary', release)}</button>`}
      ${
        canWrite &&
        (!isWidening || count === total) &&
        html`<button class=${isWidening ? 'main' : ''} disabled=${reasons !== '' && !isForced} onClick=${promote}>${t('settings.promote', release)}</button>`
      }
    </div>
    ${
      canWrite &&
      reasons !== '' &&
      html`<label class="force"><input type="checkbox" checked=${isForced} onChange=${() => setAccepted(isForced ? '' : reasons)} />
        <span><${Plain} text=${t('settings.force', release, rejected, overwrites)} /></span></label>`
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
