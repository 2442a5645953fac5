const EVERY_MS = 2000;
const PATIENCE_MS = 5000;

// Replaces only what has changed, so that a command stays selected while the operator copies it.
function update(shown, fresh) {
  if (shown.isEqualNode(fresh)) return;
  const isAlike = shown.cloneNode().isEqualNode(fresh.cloneNode()) && shown.childNodes.length === fresh.childNodes.length;
  if (!isAlike) return shown.replaceWith(fresh);
  [...fresh.childNodes].forEach((child, index) => update(shown.childNodes[index], child));
}

async function refresh() {
  try {
    const answer = await fetch(location.href, { signal: AbortSignal.timeout(PATIENCE_MS) });
    // A stale page comes with 503. Any answer that is not the page makes `update` throw.
    const page = new DOMParser().parseFromString(await answer.text(), "text/html");
    update(document.querySelector("main"), page.querySelector("main[data-watch]"));
    document.title = page.title;
  } catch {
    const main = document.querySelector("main");
    if (main.dataset.watch === "live") document.title = `STALE: ${document.title}`;
    main.dataset.watch = "silent";
  }
  setTimeout(refresh, EVERY_MS);
}

setTimeout(refresh, EVERY_MS);
