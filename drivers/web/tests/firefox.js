// @ts-check
/** One player's journeys in Firefox, for `.ci/long`. */

import { testJourneys } from './one-player.js';
import { firefoxTab } from './tabs.js';

testJourneys('Firefox', firefoxTab);
