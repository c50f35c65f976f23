// @ts-check
// Watches the page's scripts and styles load, retries them, and then says what to do. It is a classic script without
// imports, so that it runs whatever else fails. The page also works without it.
(() => {
  const TICK_MS = 250;
  /** The times without a finished request after which a style, or a script, counts as stalled. */
  const [STYLE_STALL_MS, SCRIPT_STALL_MS] = [4000, 8000];
  const PROBE_TIMEOUT_MS = 4000;
  const MAX_RETRIES = 3;

  /** Reloads count too. The history keeps their number, even where storage is blocked. */
  let retries = Number(history.state?.retries) || 0;
  let [finished, idleMs, isProbing] = [0, 0, false];

  const byId = (/** @type {string} */ id) => /** @type {HTMLElement} */ (document.getElementById(id));
  const hasStarted = () => 'started' in byId('loading').dataset;

  /** @param {HTMLLinkElement} link */
  function isLoaded(link) {
    try {
      return Boolean(link.sheet?.cssRules.length);
    } catch {
      return false;
    }
  }

  /** Another URL does not queue behind the stalled request, and a link that a script inserts blocks nothing. @param {HTMLLinkElement} link */
  function retryStyle(link) {
    const href = `${link.href.split('?')[0]}?retry=${Date.now()}`;
    link.replaceWith(Object.assign(document.createElement('link'), { rel: 'stylesheet', href }));
  }

  /** Only a reload repeats a failed import. Until the modules have run, the address is as it came, and nothing is typed. */
  async function retryScripts() {
    isProbing = true;
    // Without a server, the browser would show its own error page.
    const response = await fetch(location.pathname, {
      method: 'HEAD',
      cache: 'no-store',
      signal: AbortSignal.timeout?.(PROBE_TIMEOUT_MS),
    }).catch(() => null);
    isProbing = false;
    if (!response?.ok || hasStarted()) return;
    history.replaceState({ retries }, '');
    location.reload();
  }

  function check() {
    if (!byId('loading-again') || isProbing) return;
    const [panel, button] = [byId('loading'), byId('loading-again')];
    const missing = [
      .../** @type {NodeListOf<HTMLLinkElement>} */ (document.querySelectorAll('link[rel=stylesheet]')),
    ].filter((link) => !isLoaded(link));
    panel.hidden = hasStarted() && !missing.length;
    if (panel.hidden) {
      if (history.state?.retries) history.replaceState(null, '');
      return clearInterval(timer);
    }
    if (missing.length)
      panel.style.cssText =
        'position:fixed;inset:0;z-index:30;padding:30vh 2rem;background:#0c1110;text-align:center;visibility:visible';

    const count = performance.getEntriesByType('resource').length;
    [finished, idleMs] = [count, count === finished ? idleMs + TICK_MS : 0];
    // After the load event, whatever is missing has failed.
    const limit =
      document.readyState === 'complete' ? 1000 * (retries + 0.5) : missing.length ? STYLE_STALL_MS : SCRIPT_STALL_MS;
    if (idleMs < limit) return;
    const retry = () => {
      [retries, idleMs] = [retries + 1, 0];
      if (missing.length) missing.forEach(retryStyle);
      else void retryScripts();
    };
    const hasFailed = retries >= MAX_RETRIES;
    // A stall has taken long enough already, so the advice comes before the last retry.
    if (hasFailed || (retries > 0 && document.readyState !== 'complete')) show(true);
    button.onclick = () => {
      show(false);
      retries = Math.min(retries, MAX_RETRIES - 1);
      retry();
    };
    if (!hasFailed) retry();
  }

  /** @param {boolean} hasFailed */
  function show(hasFailed) {
    byId('loading-state').hidden = hasFailed;
    byId('loading-failure').hidden = !hasFailed;
  }

  const timer = setInterval(check, TICK_MS);
})();
