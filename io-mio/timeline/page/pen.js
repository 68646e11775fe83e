// Draws on a canvas with the colours of style.css, and remembers what is where, for the pointer.

const FONT = "11px system-ui, sans-serif";
/** With less room than this, a label would say nothing. */
const LEAST_LABEL_WIDTH = 34;
const LABEL_HEIGHT = 12;
const REACH = 4;

export class Pen {
  width = 0;

  #canvas;
  #context;
  #colors = new Map();
  #targets = [];
  /** Where captions are. */
  #captions = [];
  /** Labels that wait for `paintPlates`. */
  #plates = [];

  constructor(canvas) {
    this.#canvas = canvas;
    this.#context = canvas.getContext("2d");
  }

  /** Clears the canvas, and fits it to its element. */
  begin(height) {
    this.#canvas.style.height = `${height}px`;
    this.width = this.#canvas.clientWidth;
    this.#canvas.width = Math.round(this.width * devicePixelRatio);
    this.#canvas.height = Math.round(height * devicePixelRatio);
    this.#context.scale(devicePixelRatio, devicePixelRatio);
    this.#context.textBaseline = "middle";
    this.#context.lineJoin = "round";
    this.#context.font = FONT;
    this.#targets = [];
    this.#captions = [];
  }

  /** After a change between light and dark. */
  forgetColors() {
    this.#colors.clear();
  }

  /** Until the next `begin`, nothing is drawn left of `x`. */
  clipLeft(x) {
    this.#context.beginPath();
    this.#context.rect(x, 0, this.width, this.#canvas.height / devicePixelRatio);
    this.#context.clip();
  }

  box(x, y, width, height, color, alpha = 1) {
    this.#context.globalAlpha = alpha;
    this.#context.fillStyle = this.#color(color);
    this.#context.fillRect(x, y, width, height);
    this.#context.globalAlpha = 1;
  }

  frame(x, y, width, height, color, lineWidth = 1) {
    this.#context.strokeStyle = this.#color(color);
    this.#context.lineWidth = lineWidth;
    this.#context.strokeRect(x, y, width, height);
  }

  line(x1, y1, x2, y2, color, lineWidth = 1) {
    this.#context.strokeStyle = this.#color(color);
    this.#context.lineWidth = lineWidth;
    this.#path([x1, y1], [x2, y2]).stroke();
  }

  polygon(color, ...points) {
    this.#context.fillStyle = this.#color(color);
    this.#path(...points).fill();
  }

  measure(text, isBold = false) {
    this.#setBold(isBold);
    return this.#context.measureText(text).width;
  }

  /** Shortens the text to fit `room`. With the colour `plate` it waits for `paintPlates`. Returns the width that it takes. */
  label(text, x, y, room, color, { isBold = false, plate } = {}) {
    if (room < 5 || (room < LEAST_LABEL_WIDTH && text.length > 6)) return 0;
    let width = this.measure(text, isBold);
    if (width > room && room < LEAST_LABEL_WIDTH) return 0;
    for (let length = Math.floor((text.length * room) / width); width > room && length > 0; length--) {
      text = `${text.slice(0, length - 1)}…`;
      width = this.measure(text, isBold);
    }
    const paint = () => {
      if (plate) this.box(x - 1, y - LABEL_HEIGHT / 2, width + 2, LABEL_HEIGHT - 1, plate);
      this.#setBold(isBold);
      this.#context.fillStyle = this.#color(color);
      this.#context.fillText(text, x, y);
    };
    if (plate) this.#plates.push(paint);
    else paint();
    return width;
  }

  /** Paints the labels that have a plate, over all lines so far. */
  paintPlates() {
    for (const paint of this.#plates.splice(0)) paint();
  }

  /** A label that gives way to earlier captions: it ends before them, and is left out with less room than `leastRoom`. */
  caption(text, x, y, { room, leastRoom, color }) {
    for (const other of this.#captions)
      if (Math.abs(other.y - y) < LABEL_HEIGHT && other.end + 4 > x) room = Math.min(room, other.x - 4 - x);
    if (room < leastRoom) return 0;
    const width = this.label(text, x, y, room, color, { plate: "surface" });
    this.#captions.push({ x, y, end: x + width });
    return width;
  }

  /** A target is `{ event }`, or `{ crowd }` with words for events that are too close to tell apart. */
  targetBox(x, y, width, height, target) {
    const distance = (px, py) => Math.hypot(Math.max(x - px, 0, px - x - width), Math.max(y - py, 0, py - y - height));
    this.#targets.push({ distance, target });
  }

  targetLine(x1, y1, x2, y2, target) {
    const [dx, dy] = [x2 - x1, y2 - y1];
    const distance = (px, py) => {
      const along = Math.min(1, Math.max(0, ((px - x1) * dx + (py - y1) * dy) / (dx * dx + dy * dy)));
      // Within two pixels a line counts as hit, and so wins over what lies under it.
      return Math.max(0, Math.hypot(x1 + along * dx - px, y1 + along * dy - py) - 2);
    };
    this.#targets.push({ distance, target });
  }

  /** The nearest target within reach; of several, the one that was drawn last. */
  targetAt(x, y) {
    let [nearest, least] = [null, REACH];
    for (const { distance, target } of this.#targets) {
      const away = distance(x, y);
      if (away <= least) [nearest, least] = [target, away];
    }
    return nearest;
  }

  #path(...points) {
    this.#context.beginPath();
    for (const [x, y] of points) this.#context.lineTo(x, y);
    return this.#context;
  }

  #setBold(isBold) {
    if (this.#context.font.startsWith("bold") !== isBold) this.#context.font = isBold ? `bold ${FONT}` : FONT;
  }

  /** A canvas knows neither variables nor `light-dark()`: its element resolves them. */
  #color(name) {
    if (!this.#colors.has(name)) {
      this.#canvas.style.color = `var(--${name})`;
      this.#colors.set(name, getComputedStyle(this.#canvas).color);
    }
    return this.#colors.get(name);
  }
}
