// The code editor for JSON, YAML and plain text, with highlighting, line numbers and the position of a syntax error.
import { html, useEffect, useLayoutEffect, useRef, useState } from '../ui.js';
import { act } from '../connection.js';
import { t } from '../text/text.js';
import { canHighlight } from './limits.js';

const DEBOUNCE_MS = 250;

let editorCount = 0;

/**
 * A controlled editor. `language` is 'json', 'yaml' or 'text', `label` is the accessible name, and `problem` is null or
 * `{ line, column, message }`. With `focus`, the editor takes the focus when it opens.
 */
export function CodeEditor({ value, onInput, language = 'text', label, problem = null, focus = false }) {
  const host = useRef();
  const { prism, editor, hasFailed } = usePrism(host);
  const [messageId] = useState(() => `code-message-${(editorCount += 1)}`);
  const report = (event) => onInput(withLineEndingsOf(value, event.target.value));

  useLayoutEffect(() => {
    editor?.setOptions({ language, value: value.replace(/\r\n?/g, '\n') });
  }, [editor, language, value]);
  useLayoutEffect(() => {
    editor?.textarea.setAttribute('aria-label', label);
    editor?.textarea.setAttribute('aria-describedby', messageId);
    editor?.textarea.setAttribute('aria-invalid', String(Boolean(problem)));
  }, [editor, label, problem]);
  useLayoutEffect(
    () => (editor && problem ? prism.markPosition(editor, problem) : undefined),
    [editor, language, value, problem],
  );
  useLayoutEffect(() => {
    if (focus) host.current.querySelector('textarea')?.focus();
  }, [editor, hasFailed]);

  return html`<div class="code-editor ${problem ? 'has-problem' : ''}">
    <div class="code-frame" ref=${host} onInput=${report}>
      ${hasFailed && html`<textarea aria-label=${label} aria-describedby=${messageId} rows="10" value=${value} spellcheck=${false}></textarea>`}
    </div>
    <p class="code-message" id=${messageId} aria-live="polite">
      ${problem && html`<${Problem} problem=${problem} goTo=${editor && (() => prism.goToPosition(editor, problem))} />`}
    </p>
    ${hasFailed && html`<p class="quiet">${t('editor.not-loaded')}</p>`}
    ${editor && language !== 'text' && !canHighlight(value) && html`<p class="quiet">${t('editor.no-highlighting')}</p>`}
  </div>`;
}

function Problem({ problem, goTo }) {
  const position = t('editor.position', problem.line, problem.column);
  return html`${goTo ? html`<button type="button" class="plain" onClick=${goTo}>${position}</button>` : position}${t('editor.problem', problem)}`;
}

/** Load the editor's library, and mount an editor in `host`. */
function usePrism(host) {
  const [state, setState] = useState({ prism: null, editor: null, hasFailed: false });
  useLayoutEffect(() => {
    import('./prism.js').then(
      (prism) => host.current && setState({ prism, editor: prism.mount(host.current), hasFailed: false }),
      () => setState({ prism: null, editor: null, hasFailed: true }),
    );
  }, []);
  return state;
}

/** Restore the CRLF line endings of `original`, which a textarea converts to LF. */
const withLineEndingsOf = (original, text) => (original.includes('\r\n') ? text.replaceAll('\n', '\r\n') : text);

/**
 * Check the syntax of `text` on the server, with one request in flight at most. Returns `{ problem, isCurrent }`.
 * While `isCurrent` is false, `problem` belongs to an earlier text. A failed request counts as no problem, so that it
 * never blocks saving.
 */
export function useSyntaxProblem(text, language) {
  const [checked, setChecked] = useState({ text: null, language: null, problem: null });
  const [isChecking, setChecking] = useState(false);
  const isCurrent = language === 'text' || (checked.text === text && checked.language === language);
  useEffect(() => {
    if (isCurrent || isChecking) return undefined;
    const timer = setTimeout(async () => {
      setChecking(true);
      const { problem } = await act('keys', 'syntax', { text, language }).catch(() => ({ problem: null }));
      setChecked({ text, language, problem });
      setChecking(false);
    }, DEBOUNCE_MS);
    return () => clearTimeout(timer);
  }, [text, language, isCurrent, isChecking]);
  return { problem: checked.language === language ? checked.problem : null, isCurrent };
}
