// Duplicating and renaming a key or prefix.
import { html, useState } from '../../ui.js';
import { explain } from '../../parts.js';
import { t } from '../../text/text.js';
import { reviewOf, run } from './actions.js';
import { FormDialog, NameField } from './form.js';

export function CopyButtons({ name, place, go }) {
  const [action, setAction] = useState('');
  return html`${['duplicate', 'rename'].map((each) => html`<button onClick=${() => setAction(each)}>${t(`keys.${each}`)}</button>`)}
    ${action && html`<${CopyDialog} action=${action} name=${name} place=${place} go=${go} close=${() => setAction('')} />`}`;
}

function CopyDialog({ action, name, place, go, close }) {
  const [typed, setTyped] = useState(name);
  const [problem, setProblem] = useState('');
  const [isChecking, setChecking] = useState(false);
  const isPrefix = name.endsWith('/');
  const to = isPrefix && !typed.endsWith('/') ? `${typed}/` : typed;
  const submit = async () => {
    const fields = { name, to };
    setChecking(true);
    try {
      // The dialog stays open during the review, so that the user can correct a rejected destination.
      const review = await reviewOf(action, fields);
      close();
      if (await run(place, action, fields, review)) go('keys', to);
    } catch (error) {
      setProblem(explain(error));
      setChecking(false);
    }
  };
  const type = (text) => {
    setTyped(text);
    setProblem('');
  };
  return html`<${FormDialog} title=${t(`keys.${action}-title`, isPrefix)} action=${t(`keys.${action}-now`)}
      isReady=${typed !== '' && to !== name && !isChecking} close=${close} submit=${submit}>
    <${NameField} label=${t(isPrefix ? 'keys.new-prefix' : 'keys.new-name')} value=${typed} onInput=${type} />
    <p class=${problem ? 'is-warn' : 'quiet'} role="status">${problem || t('keys.copy-hint', isPrefix)}</p>
  <//>`;
}
