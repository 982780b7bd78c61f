// Live updates. Elements with `data-live` and an id are reloaded from the same page every few seconds, or more often if marked `soon`.
// Everything else works without this script. A button at the end of the page pauses the updates.
// If an update fails, the page says so, with the time of the data that it still shows.
"use strict";
const EVERY_MS = 3000;
const SOON_MS = 400;
const TIMEOUT_MS = 10000;
const LIVE = "[data-live][id]";

const pause = document.getElementById("pause");
const stale = document.getElementById("stale");
let isPaused = false;
let updatedAt = new Date();

if (pause) {
  pause.hidden = false;
  pause.addEventListener("click", () => {
    isPaused = !isPaused;
    [pause.textContent, pause.dataset.other] = [pause.dataset.other, pause.textContent];
  });
}

function showStale(isStale, reason = "") {
  stale.hidden = !isStale;
  document.body.classList.toggle("stale", isStale);
  stale.querySelector("b").textContent = `${updatedAt.toISOString().slice(0, 19).replace("T", " ")} UTC`;
  stale.querySelector("span").textContent = reason;
}

async function renew() {
  if (document.hidden || isPaused) return;
  const answer = await fetch(location.href, { credentials: "same-origin", signal: AbortSignal.timeout(TIMEOUT_MS) });
  const fresh = new DOMParser().parseFromString(await answer.text(), "text/html");
  if (!answer.ok || answer.redirected) return showStale(true, fresh.querySelector("[role=alert]:not(#stale)")?.textContent);
  updatedAt = new Date();
  showStale(false);
  for (const old of document.querySelectorAll(LIVE)) {
    // Do not replace an element in which the user is typing or selecting.
    if (old.contains(document.activeElement) || old.querySelector("details[open]")) continue;
    const now = fresh.getElementById(old.id);
    if (now && !isPaused) old.replaceWith(document.adoptNode(now));
  }
}

function again() {
  if (!document.querySelector(LIVE)) return;
  const wait = document.querySelector('[data-live="soon"]') ? SOON_MS : EVERY_MS;
  setTimeout(() => renew().catch(() => showStale(true)).finally(again), wait);
}

again();
