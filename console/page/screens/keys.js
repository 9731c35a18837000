// The Keys screen: the tree, and the selected key or prefix at any revision.
import { html, useEffect, useRef } from '../ui.js';
import { Title } from '../parts.js';
import { t } from '../text/text.js';
import { BeforeHistory } from './keys/heading.js';
import { Key } from './keys/key.js';
import { Prefix, PrefixTools } from './keys/prefix.js';
import { Tree } from './keys/tree.js';

export function Screen({ view, ...tools }) {
  const { thing, at, go } = tools;
  const stage = useRef();
  // On a narrow screen, selecting a key hides the tree, which had the focus.
  useEffect(() => {
    if (thing && document.activeElement === document.body) stage.current.focus();
  }, [thing]);
  const Content = { all: AllKeys, folder: Prefix, key: Key, begins: BeforeHistory }[view.kind];
  return html`<${Tree} thing=${thing} at=${at} count=${view.kind === 'all' ? view.count : undefined} go=${go} enter=${() => stage.current.focus()} />
    <div class="stage key-stage" ref=${stage} tabindex="-1">${thing && html`<button class="up-link" onClick=${() => go('keys', '')}>← ${t('keys.back')}</button>`}
      <${Content} key=${view.name} view=${view} ...${tools} /></div>`;
}

function AllKeys({ view, ...tools }) {
  return html`<${Title} title=${view.title} /><p class="lead">${t('keys.timeline-hint')}</p>
    <div class="bar left wrap"><${PrefixTools} prefix="" count=${view.count} may=${view.may} ...${tools} /></div>`;
}
