// The guided procedure that reclaims space. Python decides which step may run; see maintenance_plan.py.
import { html, useState } from '../../ui.js';
import { Confirm, wordOf } from '../../confirm.js';
import { explain, perform } from '../../parts.js';
import { number, size, t, tell } from '../../text/text.js';

export function Maintenance({ plan, place, canWrite, keepOpen }) {
  const [dialog, setDialog] = useState(null);
  const [isSending, setSending] = useState(false);
  const send = async (action, fields = {}) => {
    keepOpen(); // the result stays visible after the alarm is gone
    setSending(true);
    await perform('overview', action, fields);
    setSending(false);
  };
  const controls = { plan, send, ask: setDialog, isIdle: canWrite && !isSending && !plan.running };
  const word = wordOf(place);
  return html`<section class="maintenance" aria-labelledby="maintenance-title">
    <h2 id="maintenance-title">${t(plan.has_alarm ? 'overview.maintenance-alarm' : 'overview.maintenance')}</h2>
    ${plan.blocker.length > 0 && html`<p class="is-warn">${tell(plan.blocker)}</p>`}
    ${plan.failure && html`<${Failure} ...${plan.failure} />`}
    ${place.write && !plan.blocker.length && html`<ol><${CompactStep} ...${controls} /><${DefragmentStep} ...${controls} /><${DisarmStep} ...${controls} /></ol>`}
    ${plan.commands.length > 0 && html`<${Commands} commands=${plan.commands} isReadOnly=${!place.write} />`}
    ${dialog && html`<${dialog.Component} ...${dialog.props} word=${word} send=${send} close=${() => setDialog(null)} />`}
  </section>`;
}

const Failure = ({ step, error, may_be_running: mayBeRunning }) => html`<p class="is-bad" role="alert">
  ${t(`overview.failed-${step.name}`, step.member)} ${explain({ trouble: error })} ${mayBeRunning && t('overview.may-be-running')}</p>`;

function Commands({ commands, isReadOnly }) {
  const listing = html`<pre>${commands.map((command) => html`<code>${command}${'\n'}</code>`)}</pre>
    <p class="quiet">${t('overview.commands-warning')}</p>`;
  if (isReadOnly) return html`<p>${t('overview.commands-read-only')}</p>${listing}`;
  return html`<details><summary>${t('overview.commands')}</summary>${listing}</details>`;
}

const Step = ({
  name,
  isCurrent,
  children,
}) => html`<li class="step-${name}" aria-current=${isCurrent ? 'step' : undefined}>
  <h3>${t(`overview.step-${name}`)}</h3><p class="quiet">${t(`overview.step-${name}-help`)}</p>${children}</li>`;

function CompactStep({ plan, send, ask, isIdle }) {
  const isPending = plan.compaction === 'pending';
  const state = plan.running?.name === 'compact' ? 'running' : plan.compaction;
  return html`<${Step} name="compact" isCurrent=${isPending && !plan.is_disarmed}>
    ${state !== 'pending' && html`<p>${t(`overview.compaction-${state}`, number(plan.compacted_revision))}</p>`}
    <div class="bar left wrap">
      <button class=${isPending ? 'main' : ''} disabled=${!isIdle} onClick=${() => ask({ Component: CompactDialog })}>${t(plan.compaction === 'done' ? 'overview.do-compact-again' : 'overview.do-compact')}</button>
      <button disabled=${!isIdle} onClick=${() => send('skip-compaction')}>${t(isPending ? 'overview.do-skip' : 'overview.do-restart')}</button>
    </div>
  <//>`;
}

function DefragmentStep({ plan, ask, isIdle }) {
  const next = plan.defragmentations.find(({ state }) => state === 'next');
  return html`<${Step} name="defragment" isCurrent=${next || plan.running?.name === 'defragment'}>
    <ul>${plan.defragmentations.map(
      ({ member, is_leader: isLeader, state, before_bytes: before, after_bytes: after }) => html`<li key=${member}>
      <span>${member} ${isLeader && html`<small>${t('overview.leads')}</small>`}</span>
      <span class="num">${t(`overview.defragment-state-${state}`, before === null ? '' : size(before), after === null ? '' : size(after))}</span></li>`,
    )}</ul>
    ${next && html`<button class="main" disabled=${!isIdle} onClick=${() => ask({ Component: DefragmentDialog, props: next })}>${t('overview.do-defragment', next.member)}</button>`}
  <//>`;
}

function DisarmStep({ plan, send, ask, isIdle }) {
  const { disarm_blocker: blocker, disarm_warnings: warnings } = plan;
  const isReady = blocker.length === 0;
  const disarm = () => (warnings.length ? ask({ Component: DisarmDialog, props: { warnings } }) : send('disarm'));
  const isFutile = plan.has_alarm && blocker[0] !== 'overview.disarm-too-early';
  return html`<${Step} name="disarm" isCurrent=${isReady}>
    ${!isReady && html`<p class=${isFutile ? 'is-bad' : ''}>${plan.is_disarmed ? t('overview.disarmed') : tell(blocker)}</p>`}
    ${plan.has_alarm && html`<button class="main" disabled=${!isIdle || !isReady} onClick=${disarm}>${t('overview.do-disarm')}</button>`}
  <//>`;
}

const CompactDialog = ({ word, send, close }) =>
  html`<${Confirm} title=${t('overview.compact-title')} action=${t('overview.step-compact')} word=${word} close=${close}
      yes=${(typed) => send('compact', { word: typed })}>
    <p class="is-bad">${t('overview.compact-warning')}</p><p>${t('overview.compact-effect')}</p>
  <//>`;

const DefragmentDialog = ({ member, is_leader: isLeader, risk, word, send, close }) =>
  html`<${Confirm} title=${t('overview.defragment-title', member)} action=${t(risk ? 'overview.defragment-anyway' : 'overview.step-defragment')}
      word=${risk ? word : ''} close=${close} yes=${(typed) => send('defragment', { member, risk, word: typed })}>
    <p>${t('overview.defragment-warning', member)}</p>
    ${isLeader && risk !== 'only-voter' && html`<p>${t('overview.defragment-leader')}</p>`}
    ${risk && html`<p class="is-bad">${t(`overview.risk-${risk}`, member)}</p>`}
  <//>`;

const DisarmDialog = ({ warnings, send, close }) =>
  html`<${Confirm} title=${t('overview.disarm-title')} action=${t('overview.step-disarm')} close=${close} yes=${() => send('disarm')}>
    ${warnings.map((warning) => html`<p>${tell(warning)}</p>`)}<p>${t('overview.disarm-may-return')}</p>
  <//>`;
