// The single import point for Preact, its hooks and htm.
import { h, render, Fragment } from './vendor/preact.js';
import htm from './vendor/htm.js';

export { h, render, Fragment };
export { useState, useEffect, useLayoutEffect, useRef, useMemo } from './vendor/hooks.js';
export const html = htm.bind(h);
