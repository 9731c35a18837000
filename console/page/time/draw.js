// The timeline's canvas: a screen's lanes or release bands at the top, and the cluster's write rate below.
import { tell } from '../text/text.js';

const narrowWindow = matchMedia('(max-width: 760px)');
const MARKS_HEIGHT = 8;

/** Return the heights of the lanes and of the write rate in pixels. time.css has matching values. */
function heights(isCollapsed) {
  if (isCollapsed) return { lanes: 0, wave: 20 };
  return narrowWindow.matches ? { lanes: 56, wave: 26 } : { lanes: 72, wave: 36 };
}

/** Return the lane at a distance from the top of the expanded canvas, if there is one. */
export const laneAt = (lanes, y) => lanes[Math.floor((y / heights(false).lanes) * lanes.length)];

const COLORS = ['ink', 'ink-2', 'wave', 'wave-2', 'dock', 'text-live', 'text-warn', 'r0', 'r1', 'r2', 'r3', 'r4'];
const TONE_COLORS = { live: 'text-live', warn: 'text-warn', quiet: 'wave' };
let theme = {};

function readTheme() {
  const style = getComputedStyle(document.documentElement);
  theme = Object.fromEntries(COLORS.map((name) => [name, style.getPropertyValue(`--${name}`).trim()]));
  theme.font = style.getPropertyValue('--sans');
}

function fillDot(ctx, x, y, radius) {
  ctx.beginPath();
  ctx.arc(x, y, radius, 0, 2 * Math.PI);
  ctx.fill();
}

/** Draw a timeline. `at` is the selected moment, or null for now. */
export function draw(canvas, timeline, at, scale, isCollapsed) {
  const width = canvas.clientWidth;
  const ratio = devicePixelRatio || 1;
  const { lanes, wave } = heights(isCollapsed);
  const height = lanes + MARKS_HEIGHT + wave;
  if (!width) return;
  if (canvas.width !== Math.round(width * ratio) || canvas.height !== Math.round(height * ratio)) {
    canvas.width = Math.round(width * ratio);
    canvas.height = Math.round(height * ratio);
    canvas.style.height = `${height}px`;
  }
  readTheme();
  const ctx = canvas.getContext('2d');
  ctx.setTransform(ratio, 0, 0, ratio, 0, 0);
  ctx.clearRect(0, 0, width, height);
  ctx.textBaseline = 'middle';
  ctx.font = `500 11px ${theme.font}`;
  const xOf = (moment) => scale.place(moment) * width;
  if (!isCollapsed) {
    if (timeline.bands?.length) drawBands(ctx, timeline.bands, xOf, width, lanes);
    else drawLanes(ctx, timeline.lanes ?? [], xOf, width, lanes, at);
  }
  drawWriteRate(ctx, scale, width, lanes + MARKS_HEIGHT + wave / 2, wave, xOf(at));
  ctx.fillStyle = theme.ink;
  for (const mark of timeline.marks ?? []) {
    const x = xOf(mark.position);
    if (x > 2) fillDot(ctx, Math.min(x, width - 3), lanes + MARKS_HEIGHT / 2, 2.5);
  }
}

/** Draw a line for each instance in the color of its release, and label each release once. */
function drawBands(ctx, bands, xOf, width, height) {
  const rowHeight = height / bands.length;
  const thickness = Math.min(8, Math.max(1.5, rowHeight - 2));
  const anchors = new Map(); // The position at which each release first appears
  bands.forEach((runs, row) =>
    runs.forEach((run, i) => {
      const from = xOf(run.start);
      const to = i + 1 < runs.length ? xOf(runs[i + 1].start) : width;
      if (to <= from || run.release === null) return;
      const middle = (row + 0.5) * rowHeight;
      ctx.fillStyle = theme[`r${run.release % 5}`];
      ctx.fillRect(from, middle - thickness / 2, to - from + 0.5, thickness);
      const anchor = anchors.get(run.release);
      if (to - from > 30 && (!anchor || anchor.from > from)) anchors.set(run.release, { from, y: anchor?.y ?? middle });
    }),
  );
  const labeled = [];
  for (const [release, { from, y }] of [...anchors].sort((a, b) => b[0] - a[0])) {
    const labelWidth = ctx.measureText(release).width + 10;
    if (labeled.some((x) => Math.abs(x - from) < labelWidth + 4)) continue;
    labeled.push(from);
    const top = Math.min(height - 16, Math.max(0, y - 8));
    ctx.fillStyle = theme.dock;
    ctx.beginPath();
    ctx.roundRect(from + 8, top, labelWidth, 16, 3);
    ctx.fill();
    ctx.fillStyle = theme.ink;
    ctx.fillText(release, from + 13, top + 8.5);
  }
}

function drawLanes(ctx, lanes, xOf, width, height, at) {
  const rowHeight = height / Math.max(lanes.length, 1);
  lanes.forEach((lane, row) => {
    const middle = (row + 0.5) * rowHeight;
    for (const segment of lane.segments ?? [])
      drawSegment(ctx, segment, { rowHeight, middle, xOf, width, at, isOnlyLane: lanes.length === 1 });
    ctx.fillStyle = theme['ink-2'];
    for (const position of lane.dots ?? []) fillDot(ctx, Math.min(width - 3, xOf(position)), middle, 3);
  });
}

export const textOf = (segment) => (typeof segment.text === 'string' ? segment.text : tell(segment.text));

/** Draw a segment as a labeled box, or as a thin line if it has no text or no room for it. */
function drawSegment(ctx, segment, { rowHeight, middle, xOf, width, at, isOnlyLane }) {
  const from = xOf(segment.start);
  const to = segment.end === null ? width : xOf(segment.end);
  const text = textOf(segment);
  if (to - from < 0.5) return;
  ctx.fillStyle = theme[TONE_COLORS[segment.look]];
  if (!text || rowHeight < 13) {
    const thickness = text || rowHeight <= 13 ? Math.max(2, Math.min(4, rowHeight - 2)) : 2;
    ctx.fillRect(from, middle - thickness / 2, to - from, thickness);
  } else {
    const height = rowHeight - 4;
    const top = middle - height / 2;
    // In the history of a single key, the selected version stands out and later versions are faint.
    const isLater = isOnlyLane && at !== null && from > xOf(at) + 0.5;
    const isSelected = isOnlyLane && at !== null && !isLater && xOf(at) < to;
    ctx.globalAlpha = isLater ? 0.08 : isSelected ? 0.45 : 0.22;
    ctx.fillRect(from, top, Math.max(1, to - from - 1), height);
    ctx.globalAlpha = isLater ? 0.45 : 1;
    ctx.fillRect(from, top, 2, height);
    // The start of a stored value is useful, but part of a status is not. The tooltip has the whole text.
    const room = to - from - 15;
    if (typeof segment.text === 'string' || ctx.measureText(text).width <= room)
      drawLabel(ctx, text, from + 9, top, room, height);
    ctx.globalAlpha = 1;
  }
  if (segment.ended_badly) {
    ctx.fillStyle = theme.dock;
    ctx.strokeStyle = theme['text-warn'];
    ctx.lineWidth = 2;
    fillDot(ctx, to, middle, Math.min(4, rowHeight / 2));
    ctx.stroke();
  }
}

function drawLabel(ctx, text, x, top, width, height) {
  ctx.fillStyle = theme.ink;
  const lines = height > 36 ? text.split('\n').slice(0, Math.floor((height - 4) / 15)) : [text.replace(/\n/g, ', ')];
  lines.forEach((line, i) => {
    const y = lines.length > 1 ? top + 12 + i * 15 : top + height / 2 + 0.5;
    ctx.fillText(ellipsize(ctx, line, width), x, y);
  });
}

/** Shorten a text to a width in pixels, ending it with an ellipsis. A meaningless stub is dropped. */
function ellipsize(ctx, text, width) {
  if (width <= 0) return '';
  const fullWidth = ctx.measureText(text).width;
  if (fullWidth <= width) return text;
  const characters = [...text];
  characters.length = Math.floor((characters.length * width) / fullWidth);
  while (characters.length && ctx.measureText(`${characters.join('')}…`).width > width) characters.pop();
  return characters.length > 2 ? `${characters.join('')}…` : '';
}

/** Draw the cluster's write rate as a waveform, which is faint after the selected moment. */
function drawWriteRate(ctx, scale, width, middle, height, selectedX) {
  const rates = [];
  for (let x = 1.5; x < width; x += 3) rates.push(scale.rate((x - 3) / width, x / width));
  const maxRate = Math.max(...rates.map((rate) => rate ?? 0), 1);
  rates.forEach((rate, i) => {
    const x = 1.5 + 3 * i;
    const barHeight = rate ? Math.max(2, Math.sqrt(rate / maxRate) * height) : 1;
    ctx.fillStyle = x <= selectedX ? theme.wave : theme['wave-2'];
    ctx.fillRect(x - 1, middle - barHeight / 2, 2, barHeight);
  });
}
