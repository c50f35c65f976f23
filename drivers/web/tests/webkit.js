// @ts-check
/**
 * One player's journeys in WebKitGTK, which shares Safari's engine, for `.ci/long`. It needs a display:
 * `xvfb-run -a node --test tests/webkit.js`.
 */

import { testJourneys } from './one-player.js';
import { webkitTab } from './tabs.js';

testJourneys('WebKit, over plain HTTP', webkitTab);
