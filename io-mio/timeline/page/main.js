// Reads the data, and connects the parts of the page to the one view that they share.

import { connectTheme, connectTools, showHeading, showSwitches } from "./controls.js";
import { showDetails } from "./details.js";
import { byId } from "./dom.js";
import { followKeyboard, followPointer } from "./gestures.js";
import { EventList } from "./list.js";
import { readModel } from "./model.js";
import { Overview } from "./overview.js";
import { Picture } from "./picture.js";
import { View } from "./view.js";

function main() {
  const view = new View(readModel(JSON.parse(byId("data").textContent)));
  const picture = new Picture(byId("picture"), view);
  const overview = new Overview(byId("overview"), view);

  const draw = () => {
    picture.draw();
    overview.draw(picture.scale.left);
    picture.canvas.ariaBusy = "false";
  };
  // However many changes there are, once a frame.
  const drawSoon = () => {
    if (picture.canvas.ariaBusy !== "true") requestAnimationFrame(draw);
    picture.canvas.ariaBusy = "true";
  };

  showHeading(view);
  connectTools(view);
  showSwitches(view);
  showDetails(view);
  connectTheme(() => {
    for (const { pen } of [picture, overview]) pen.forgetColors();
    drawSoon();
  });
  followPointer(picture, view);
  followKeyboard(view, new EventList(view));
  view.on(["selection"], () => showDetails(view));
  view.on(["range", "content", "selection"], drawSoon);
  new ResizeObserver(drawSoon).observe(picture.canvas);
  draw();
}

main();
