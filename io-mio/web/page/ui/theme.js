// The switch between light and dark. Without a choice the page follows the system.

const STORED = "reprise-theme";

export function setUpTheme(select) {
  const apply = () => (document.documentElement.dataset.theme = select.value);
  select.value = withStorage((storage) => storage.getItem(STORED)) ?? "system";
  apply();
  select.addEventListener("change", () => {
    apply();
    withStorage((storage) => storage.setItem(STORED, select.value));
  });
}

/** A browser may forbid storage; the choice then lasts as long as the page. */
function withStorage(use) {
  try {
    return use(localStorage);
  } catch {
    return null;
  }
}
