// What the pointer does in the picture, and the keyboard anywhere.

import { byId } from "./dom.js";
import { laneNames, sentence } from "./words.js";

/** A press that moves less is a click. */
const DRAG_PIXELS = 4;
const WHEEL_LINE_PIXELS = 30;
const WHEEL_PIXELS_TO_DOUBLE = 200;
const CROWD_ZOOM = 8;

export function followPointer(picture, view) {
  const { canvas, pen } = picture;
  const fractionOf = (pixels) => pixels / (picture.scale.right - picture.scale.left);
  const timeAt = (x) => view.fromUs + fractionOf(x - picture.scale.left) * view.spanUs;
  let press = null;

  canvas.onpointerdown = ({ button, pointerId, offsetX }) => {
    if (button !== 0) return;
    canvas.setPointerCapture(pointerId);
    press = { x: offsetX, isDrag: false };
  };
  canvas.onpointermove = (event) => {
    const target = press ? null : pen.targetAt(event.offsetX, event.offsetY);
    canvas.classList.toggle("pointing", target !== null);
    showTip(view.model, target, event);
    if (!press || (!press.isDrag && Math.abs(event.offsetX - press.x) < DRAG_PIXELS)) return;
    view.pan(fractionOf(press.x - event.offsetX));
    press = { x: event.offsetX, isDrag: true };
  };
  canvas.onpointerup = ({ offsetX, offsetY }) => {
    if (press && !press.isDrag) {
      const target = pen.targetAt(offsetX, offsetY);
      if (target?.crowd) view.zoom(CROWD_ZOOM, timeAt(offsetX));
      else view.select(target?.event ?? null);
    }
    press = null;
  };
  canvas.onpointercancel = () => (press = null);
  canvas.onpointerleave = hideTip;
  view.on(["range"], hideTip);

  const onWheel = (event) => {
    // Over the names, the wheel scrolls the page.
    if (event.offsetX < picture.scale.left) return;
    event.preventDefault();
    const unit = event.deltaMode === WheelEvent.DOM_DELTA_PIXEL ? 1 : WHEEL_LINE_PIXELS;
    const [dx, dy] = [event.deltaX * unit, event.deltaY * unit];
    if (event.shiftKey || Math.abs(dx) > Math.abs(dy)) view.pan(fractionOf(dx || dy));
    else view.zoom(2 ** (-dy / WHEEL_PIXELS_TO_DOUBLE), timeAt(event.offsetX));
  };
  canvas.addEventListener("wheel", onWheel, { passive: false });
}

export function followKeyboard(view, list) {
  const { violations } = view.model;
  const actions = {
    "+": () => view.zoom(2),
    "=": () => view.zoom(2),
    "-": () => view.zoom(0.5),
    0: () => view.showWhole(),
    ArrowLeft: () => view.pan(-0.2),
    ArrowRight: () => view.pan(0.2),
    Escape: () => view.select(null),
    "/": () => byId("filter").select(),
    n: () => list.step(1),
    p: () => list.step(-1),
    z: () => view.selected && view.zoomTo(view.selected),
    b: () => violations[0] && view.zoomTo(violations[(violations.indexOf(view.selected) + 1) % violations.length]),
  };
  const inList = { ArrowDown: actions.n, ArrowUp: actions.p, Enter: actions.z };
  const inFilter = { Enter: () => byId("list").focus() };

  addEventListener("keydown", (event) => {
    if (event.ctrlKey || event.metaKey || event.altKey) return;
    const keys = { filter: inFilter, list: { ...actions, ...inList } }[event.target.id] ?? actions;
    if (!keys[event.key]) return;
    event.preventDefault();
    keys[event.key]();
  });
}

function showTip(model, target, { clientX, clientY }) {
  if (!target) return hideTip();
  const { event, crowd } = target;
  const tip = byId("tip");
  tip.textContent = crowd
    ? `${crowd}. Click to zoom in.`
    : `${model.clock.short(event.fromUs)} · ${laneNames(model, event)} · ${sentence(event)}`;
  tip.hidden = false;
  tip.style.left = "0";
  tip.style.left = `${Math.max(0, Math.min(clientX + 12, document.body.clientWidth - tip.offsetWidth - 4))}px`;
  tip.style.top = `${Math.min(clientY + 16, innerHeight - tip.offsetHeight)}px`;
}

function hideTip() {
  byId("tip").hidden = true;
}
