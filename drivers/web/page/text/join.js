// @ts-check
/**
 * The English text of the join screen and key recovery.
 *
 * @module
 */

export const joinText = {
  copy: 'Copy',
  copied: 'Copied',
  copyByHand: 'Selected: copy it now',
  notSent: 'Not sent: there is no connection. Try again when it is back.',
  notKnownYet: 'Not known yet whether that went through. Still checking, so don’t repeat it.',
  notKnown: 'That may have gone through. Check your chips and bets before you repeat it.',
  notConfirmed: 'That is not confirmed, so it may still go through.',
  unreachable: 'The host’s computer is not answering. Check the Wi-Fi, then try again.',
  unreachableRelayed: 'The host’s computer is not answering. Check your internet connection, then try again.',
  noKeySession: 'The host’s BitCraps or this browser cannot handle spare keys at this address.',
  unsupported: 'The host’s version of BitCraps cannot do this.',
  standalone: 'This works only on the page that the host’s own computer serves.',

  restored: {
    title: 'Game restored',
    what: 'The game was probably restored from a backup, so recent bets and payments may be undone. Ask the host what happened.',
    next: 'If you rejoin, you keep your key and play with the chips that the backup has. Your list of past rolls starts again.',
    go: 'Rejoin the game',
  },

  join: {
    invited: 'You’re invited to play',
    invitedBy: '{name} invited you to play',
    invitedTo: 'You’re invited to {name}’s table',
    hosting: 'You’re hosting',
    over: 'This night is over. Join now for the next one.',
    about: 'Craps with friends, for free play money.',
    rules: 'How to play',
    playing: 'Already here',
    more: 'and {n} more',
    connecting: 'Finding the table…',
    notLoaded: 'The game didn’t load. Check your Wi-Fi, and that the host’s computer is on.',
    noSocket:
      'The page loads, but the game can’t connect. Try another browser. In Safari, updating or turning off iCloud Private Relay may help.',
    slow: 'Still connecting. Check that the host’s computer is on, and that you’re on the same Wi-Fi.',
    slowRelayed: 'Still connecting. Check your internet connection, and that the host’s computer is on.',
    join: 'Join with {n} chips',
    ask: 'Ask to join',
    take: 'Take {n} chips',
    go: 'Join the table',
    watch: 'Watch the table',
    tv: 'Show on this TV',
    manage: 'Go to the table',
    again: 'Try again',
    reload: 'Reload',
    returning: 'I’ve played here before',
    notMe: 'That’s not me',
    notNow: 'Not now',
    onlyHost: 'Host without playing',
    inherited: 'This game lists your account from the earlier game “{game}”.',
    inheritedNote:
      'Continue if you expected that game to move here. The players will see who you were. If its host has your spare key, they can use your chips here too.',
    useInherited: 'Continue with my chips',
    startAfresh: 'Join as a new player',
    hostRolls: 'The host’s computer rolls the dice, so it can know them in advance.',
    oneTab: 'All four validators run in this tab, so this shows how the game works, not that it is fair.',
    copy: 'The host keeps a spare key in case you lose yours, and could use it to spend your chips.',
    notKept:
      'This browser cannot save your key, so closing or reloading the page signs you out. Open the link in a normal window, or save your return link from the menu after joining.',
    joining: 'Getting your chips…',
    waiting: 'Waiting for the host to let you in…',
    received: 'You received {n} chips. Good luck!',
    joined: 'You’re in. Good luck!',
    welcomeBack: 'Welcome back!',
    unnamed: 'Your name was not saved. {why}',
    refused: /** @type {Record<string, string>} */ ({
      none: 'This link comes without chips. You can watch, and ask a player to send you some.',
      taken_before: 'This invitation was already used. Ask for a new one.',
      declined: 'The host didn’t let you in this time.',
      expired: 'This link has expired. Ask the host to renew it.',
      full: 'This game is full. Ask the host for more places.',
      at_member_limit:
        'This game is full, at its limit of 128 members. Ask the host to make room in “Host tools”, or with “game forget --absent”.',
      too_many_waiting: 'Too many people are waiting to join. Try again in a moment.',
      revoked: 'The host has revoked this link. Ask for a new one.',
      replaced: 'This link is out of date. Ask the host for the new one.',
    }),
    privateTitle: 'This game is private',
    private: 'Ask the host for an invitation link, and open it here.',
    noWasmTitle: 'This browser can’t run the game',
    blockedWasm:
      'This browser is too old for the game’s WebAssembly, or blocks it. Update it, or open the link in a current Chrome, Edge, Firefox or Safari.',
    noWasm:
      'WebAssembly is switched off. On an iPhone in Lockdown Mode, allow this site under Website Settings in Safari’s page menu. Or open the link in another browser.',
    badLinkTitle: 'This link doesn’t work',
    badLink: 'Check that you have the whole link, or ask for it again.',
    denied: 'The gateway no longer accepts this invitation. Ask the host for a new link.',
    gatewayFull: 'The gateway is full. Keep this page open: it connects as soon as there is room.',
    noGameTitle: 'You need an invitation',
    noGame:
      'Ask the host for a link, and open it in this browser. To host a game yourself, run “bitcraps host --via” with a gateway.',
    noRoute:
      'This invitation only works on the host’s local network. Open the link as the host sent it, or ask for one that was made with “--via”.',
    framed: 'This page does not run inside another page. Open it in its own tab.',
    failedTitle: 'The table can’t be opened',
  },

  code: {
    lead: 'Join a game of craps',
    label: 'Code',
    go: 'Continue',
    where: 'The code is on the host’s screen. You can also paste an invitation link.',
    spoken: ['Or open', 'and type'],
  },

  name: {
    label: 'Your name',
    missing: 'Type a name, so that the others know who you are.',
    taken: 'That name is in use here, so yours would get a few digits. Try adding an initial.',
    long: 'That name is too long. Try a shorter one.',
    save: 'Save',
    saved: 'You’re now {name}.',
    noAccount: 'You can pick a name once you have chips.',
  },

  recovery: {
    wrongKey: 'The host’s computer sent somebody else’s key.',
    unnamed: 'player {id}',
    playAs: 'Play as {name} with {n} chips',
    linkWarning: 'Continue only if you saved this link yourself. Whoever sent it can take these chips and any you add.',
    halted: 'This tab has stopped playing. Reload it, then try again.',
    setAside:
      'This browser plays as {name}, with {n} chips. They stay here: switch back any time in the menu, under More › Key and recovery.',
    discarded:
      'This browser plays as {name}, with {n} chips, and cannot save that key. Save its return link from the menu first, or you may lose them.',
    storageFull: 'This browser has no room to keep your current key. Free some space, then try again.',
  },

  rebuy: {
    ask: 'Ask for a re-buy',
    withdraw: 'Cancel my re-buy request',
    requested: 'You asked the host for a re-buy.',
    withdrawn: 'Re-buy request cancelled.',
    granted: 'Your re-buy is here. Good luck!',
    declined: 'The host said no to your re-buy.',
  },

  key: {
    notKept:
      'This browser cannot save your key. Save your return link or 24 words from the menu before you close the page.',
    otherHost: 'This is another host’s table. Open “Key and recovery” again.',
  },

  host: {
    stale: 'This host link no longer works. Open the one in the host’s terminal.',
    standalone: 'Host tools work only on the page that your own computer serves. Open the host link in your terminal.',
  },
};
