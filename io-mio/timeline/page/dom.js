// Builds elements. Strings become text nodes, never markup.

export const byId = (id) => document.getElementById(id);

export function element(tag, properties = {}, ...children) {
  const result = Object.assign(document.createElement(tag), properties);
  result.append(...children);
  return result;
}

/** Gives the element one of the colours of style.css, as `--color`. */
export function tinted(target, color) {
  if (color) target.style.setProperty("--color", `var(--${color})`);
  return target;
}
