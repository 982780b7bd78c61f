// Live updates. Elements with `data-live` and an id are reloaded from the same page every few seconds, or more often if marked `soon`.
// Everything else works without this script. A button at the end of the page pauses the updates.
"use strict";
const EVERY_MS = 3000;
const SOON_MS = 400;
const LIVE = "[data-live][id]";

const pause = document.getElementById("pause");
let isPaused = false;

if (pause) {
  pause.hidden = false;
  pause.addEventListener("click", () => {
    isPaused = !isPaused;
    [pause.textContent, pause.dataset.other] = [pause.dataset.other, pause.textContent];
  });
}

async function renew() {
  if (document.hidden || isPaused) return;
  const answer = await fetch(location.href, { credentials: "same-origin" });
  if (!answer.ok || answer.redirected) return;
  const fresh = new DOMParser().parseFromString(await answer.text(), "text/html");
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
  // If the node is briefly unavailable, retry.
  setTimeout(() => renew().catch(() => {}).finally(again), wait);
}

again();
