// The layout of the cluster diagram. More than three members share an ellipse with the clients, so that no link passes
// through a member.

// By member count: the diagram's size, the position of the clients, and the positions of the members.
const FIXED = {
  1: {
    wide: [[580, 260], [130, 110], [[350, 110]]],
    short: [[580, 180], [130, 70], [[350, 70]]],
    narrow: [[340, 190], [170, 14], [[170, 112]]],
  },
  2: {
    wide: [
      [580, 340],
      [60, 168],
      [
        [310, 62],
        [310, 274],
      ],
    ],
    short: [
      [580, 180],
      [100, 90],
      [
        [340, 36],
        [340, 144],
      ],
    ],
    narrow: [
      [340, 240],
      [170, 14],
      [
        [76, 140],
        [264, 140],
      ],
    ],
  },
  3: {
    wide: [
      [580, 392],
      [18, 196],
      [
        [186, 196],
        [392, 62],
        [392, 330],
      ],
    ],
    short: [
      [580, 180],
      [48, 90],
      [
        [206, 90],
        [392, 36],
        [392, 144],
      ],
    ],
    narrow: [
      [340, 350],
      [170, 14],
      [
        [170, 112],
        [66, 266],
        [274, 266],
      ],
    ],
  },
};

/**
 * Return the diagram's size, the radius of a member, and the positions of the clients and of `count` members.
 * `shape` is that of the window: 'wide', 'short' or 'narrow'.
 */
export function layoutOf(count, shape) {
  const fixed = FIXED[count]?.[shape];
  if (fixed) {
    const [size, clients, members] = fixed;
    return { size, clients, members, radius: shape === 'wide' ? 46 : 30, isShort: shape === 'short' };
  }
  const isNarrow = shape === 'narrow';
  const isCrowded = count > 5;
  const [size, half] = isNarrow
    ? [
        [340, isCrowded ? 460 : 400],
        [118, isCrowded ? 180 : 148],
      ]
    : [
        [580, 440],
        [250, 150],
      ];
  const firstAngle = isNarrow ? -Math.PI / 2 : Math.PI; // the clients are at the top, or on the left
  const position = (n) => {
    const angle = firstAngle + (2 * Math.PI * n) / (count + 1);
    return [Math.round(size[0] / 2 + half[0] * Math.cos(angle)), Math.round(size[1] / 2 + half[1] * Math.sin(angle))];
  };
  const radius = isNarrow ? (isCrowded ? 18 : 24) : isCrowded ? 26 : 34;
  return { size, radius, clients: position(0), members: Array.from({ length: count }, (_, n) => position(n + 1)) };
}
