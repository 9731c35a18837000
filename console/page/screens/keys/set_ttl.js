// The dialog that sets, changes or removes the TTL of an existing key.
import { html, useState } from '../../ui.js';
import { wordOf } from '../../confirm.js';
import { t } from '../../text/text.js';
import { apply } from './actions.js';
import { FormDialog, Option } from './form.js';
import { DEFAULT_TTL, TtlField, secondsOf } from './ttl.js';

export function SetTtl({ view: { name, revision, lease }, place, close }) {
  const [ttl, setTtl] = useState(DEFAULT_TTL);
  const [isRemoving, setRemoving] = useState(false);
  const seconds = isRemoving ? 0 : secondsOf(ttl);
  const submit = (word) => {
    close();
    apply(place, 'set-ttl', { name, known: revision, ttl: seconds, word });
  };
  return html`<${FormDialog} title=${t('keys.ttl-title')} action=${t(isRemoving ? 'keys.remove-ttl' : 'keys.apply-ttl')} isReady=${seconds !== null}
      word=${wordOf(place)} close=${close} submit=${submit}>
    ${!isRemoving && html`<${TtlField} label=${t('keys.ttl')} ttl=${ttl} onInput=${setTtl} /><p>${t('keys.ttl-effect')}</p>`}
    ${
      lease &&
      html`<p>${t('keys.leaves-lease', lease)}</p>
      <${Option} checked=${isRemoving} onChange=${setRemoving}>${t('keys.make-permanent')}<//>`
    }
  <//>`;
}
