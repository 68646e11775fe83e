// What the reader has chosen: the stretch of time, the filter, the switches and the selection.
// It announces each change as an event: "range", "content" or "selection".

import { parseFilter } from "./filter.js";

const SHORTEST_SPAN_US = 20;
/** A longer run opens with this much around its first broken promise. */
const OPENING_SPAN_US = 90e6;
/** Shown around an event of no length, when zooming to it. */
const MOMENT_SPAN_US = 2e6;

export class View extends EventTarget {
  fromUs = 0;
  untilUs = 0;
  filterText = "";
  /** The events that pass the filter and the switches. Roles, faults and broken promises always do. */
  shown = [];
  selected = null;

  #matching = [];
  #visible = null;

  constructor(model) {
    super();
    this.model = model;
    const marginUs = Math.max(model.lengthUs * 0.015, SHORTEST_SPAN_US);
    this.earliestUs = -marginUs;
    this.latestUs = model.lengthUs + marginUs;
    this.setFilter("");
    this.selected = model.violations[0] ?? null;
    if (this.selected) this.showRange(this.selected.fromUs - OPENING_SPAN_US * 0.85, OPENING_SPAN_US);
    else this.showWhole();
  }

  get spanUs() {
    return this.untilUs - this.fromUs;
  }

  /** Those of `shown` that touch the stretch. */
  get visible() {
    return (this.#visible ??= this.shown.filter((event) => this.isInRange(event)));
  }

  isInRange(event) {
    return event.fromUs <= this.untilUs && event.untilUs >= this.fromUs;
  }

  on(names, listener) {
    for (const name of names) this.addEventListener(name, listener);
  }

  showRange(fromUs, spanUs) {
    spanUs = this.#possibleSpan(spanUs);
    this.fromUs = Math.max(this.earliestUs, Math.min(fromUs, this.latestUs - spanUs));
    this.untilUs = this.fromUs + spanUs;
    this.#visible = null;
    this.dispatchEvent(new Event("range"));
  }

  showWhole() {
    this.showRange(this.earliestUs, Infinity);
  }

  pan(fraction) {
    this.showRange(this.fromUs + this.spanUs * fraction, this.spanUs);
  }

  /** A factor above 1 zooms in. `fixedUs` stays where it is: by default the selection, or else the middle. */
  zoom(factor, fixedUs = this.#focusUs()) {
    const spanUs = this.#possibleSpan(this.spanUs / factor);
    this.showRange(fixedUs - ((fixedUs - this.fromUs) / this.spanUs) * spanUs, spanUs);
  }

  /** Selects the event, and shows it with what led up to it. */
  zoomTo(event) {
    const lengthUs = event.untilUs - event.fromUs;
    const isMoment = lengthUs === 0;
    const spanUs = isMoment ? Math.min(MOMENT_SPAN_US, this.spanUs) : lengthUs * (event.group ? 8 : 1.5);
    this.showRange(event.fromUs - (spanUs - lengthUs) * (isMoment ? 0.75 : 0.5), spanUs);
    this.select(event);
  }

  select(event) {
    this.selected = event;
    this.dispatchEvent(new Event("selection"));
  }

  setFilter(text) {
    const { events, lanes, outcomes, kinds, markGroups } = this.model;
    const test = parseFilter(text, lanes);
    this.filterText = test ? text : "";
    this.#matching = test ? events.filter((event) => !event.group || test(event)) : events;
    for (const group of [...outcomes, ...kinds, ...markGroups]) group.matching = 0;
    for (const { group } of this.#matching) if (group) group.matching++;
    this.#applySwitches();
  }

  setSwitch(group, isOn) {
    group.isOn = isOn;
    this.#applySwitches();
  }

  #applySwitches() {
    this.shown = this.#matching.filter(({ group }) => !group || group.isOn);
    this.#visible = null;
    this.dispatchEvent(new Event("content"));
  }

  #possibleSpan(spanUs) {
    return Math.min(Math.max(spanUs, SHORTEST_SPAN_US), this.latestUs - this.earliestUs);
  }

  #focusUs() {
    const atUs = this.selected?.fromUs;
    return atUs >= this.fromUs && atUs <= this.untilUs ? atUs : this.fromUs + this.spanUs / 2;
  }
}
