// @ts-check
/**
 * The English text of the menu, its sheets and the host's tools.
 *
 * @module
 */

import { joinText } from './join.js';

export const menuText = {
  key: {
    ...joinText.key,
    title: 'Key and recovery',
    what: 'Your chips belong to a key in this browser, which may forget it when a private window closes, or after a week away. Use it in one place at a time.',
    advice: 'Your chips exist only in this browser. Protect them in the menu, under More › Key and recovery.',
    copied: 'The host keeps a spare key, and can give it back to you in any browser. The host could also use it.',
    uncopied:
      'The host has no spare key. With one, the host can give you your chips back, but could also use them. Never share the key of an installed node.',
    copyGone:
      'The host no longer has your spare key. You can leave a new one in the menu, under More › Key and recovery.',
    noCopies: 'This host keeps no spare keys. Save your return link or your 24 words.',
    standalone:
      'At this address, the host cannot keep a spare key for you, or this browser is too old for it. Save your return link or your 24 words.',
    noTable: 'Go to a table to manage the spare key with its host.',
    hostIs: 'This table’s host is {name}.',
    shared:
      'This key is also yours in another game, “{game}”. With a spare key, this host could use your chips there too.',
    reported: 'The host says that it has a spare key. You can remove it in the browser that left it.',
    addCopy: 'Leave a spare key with the host',
    removeCopy: 'Remove the spare key',
    secret: 'Anyone who sees this can take your chips.',
    link: 'Your return link',
    linkLabel: 'Return link',
    linkCode: 'QR code of your return link',
    linkHow:
      'Open it on another device to play there. If the host’s address has changed, open the new invitation, tap “I’ve played here before” and paste it.',
    phrase: 'Your 24 words',
    save: 'Save as a file',
    move: 'To play with an installed node: close this page, run “bitcraps key import” with a new data directory, then “bitcraps join” with any invitation link.',
    restore: 'Play with another key',
    former: 'Other keys in this browser',
    switchTo: 'Switch to {name}, with {n} chips',
    inherited: 'Switch to your key from “{game}” ({id})',
  },

  menu: {
    title: 'Menu',
    more: 'More',
    back: 'Back',
    waiting: 'waiting for you',
    hostPending: 'Host tools ({n} waiting)',
    leave: 'Leave the table',
    left: 'You left the table. Bets that can’t come down play on and pay you.',
  },

  invite: {
    entry: 'Invite',
    title: 'Invite a friend',
    group: 'Friends scan this code or open the link, and get their own chips.',
    watch: 'This link lets a friend watch. To play, they need an invitation from the host, or chips from you.',
    private: 'This game is private. Ask the host for an invitation link.',
    link: 'Link',
    code: 'QR code of the link to this game',
    share: 'Share…',
    local: 'This address only works on this device.',
  },

  host: {
    ...joinText.host,
    title: 'Host tools',
    requests: 'Requests',
    noRequests: 'Nobody is waiting.',
    wantsIn: '{name} wants to join.',
    wantsRebuy: '{name} asks for a re-buy.',
    wantsKey: 'Someone asks for {name}’s chips.',
    checkCode: 'Enter the code only if it comes from {name}.',
    code: 'Code on {name}’s screen',
    giveBack: 'Give {name}’s chips back',
    returned:
      'Approved. {name}’s page has two minutes to collect the key. If it shows another code by now, enter that one.',
    table: 'Table',
    closed: 'The table is closing or closed. Run “bitcraps host” again for the next night.',
    shooter: '{name} has the dice.',
    players: 'Players',
    you: '{name} (you)',
    link: 'Invitation',
    terms: '{free} of {places} places left, with {n} chips each, until {until}.',
    termsApproved: '{free} of {places} places left, with {n} chips each, until {until}. You let each player in.',
    revoked: 'No link admits new players.',
    expired: 'The link has expired. Renew it to admit more players.',
    full: 'All places are taken. Renew the link to admit more players.',
    room: 'Room for new members',
    gameFull: 'The game is full, at its limit of 128 members.',
    littleRoom: 'The game has room for only {n} more, of at most 128 members.',
    makeRoom: 'Make room in “Host tools”.',
    forgetAbsent: 'To make room, forget those who have been away longest. They keep their chips.',
    noneAbsent: 'No member is absent tonight. To make room, run “bitcraps game forget PLAYER”.',
    lastPlayed: '{name} last played on night {night}.',
    cancel: 'Cancel',
    /** Each tool's button, its confirmation, and the question before one that cannot be undone. */
    tools: {
      admit: ['Let in', '{name} is in.'],
      decline: ['Decline', 'You declined {name}’s request.'],
      rebuy: ['Give {n}', '{name} got {n} chips.'],
      give: ['Add {n}', '{name} got {n} chips.', 'This is a re-buy for {name}, paid from your account.'],
      skip: [
        'Pass the dice on',
        'The dice have passed on. {name} can bet again at once.',
        'This frees {name}’s seat and returns their removable bets. They can sit down again at once.',
      ],
      mute: ['Mute', '{name} is muted in the chat.'],
      unmute: ['Unmute', '{name} can chat again.'],
      remove: ['Remove', '{name} is off the table.', 'Their bets come down or play out.'],
      readmit: ['Let back in', '{name} can sit down again.'],
      forget: [
        'Forget',
        '{name} is no longer a member.',
        'They keep their chips, but leave the standings. If they come back, they join as a new player, with another buy-in.',
      ],
      pause: ['Pause', 'The game is paused.'],
      resume: ['Resume', 'The game is on.'],
      last_hand: [
        'Last hand',
        'Last hand called.',
        'The table closes after the seven-out, or now if no hand is under way.',
      ],
      cancel_last_hand: ['Cancel last hand', 'The game goes on.'],
      renew: ['Renew', 'The link has all its places again, for 12 hours.'],
      replace: ['New link', 'Here is the new link.', 'The old link stops working. Players who have joined stay.'],
      revoke: ['Revoke', 'The link is revoked.', 'Nobody else can join. Players who have joined stay.'],
    },
  },

  pay: { title: 'Send or receive chips' },

  owned: {
    title: 'Your tables',
    none: 'You have no table open. Its bank would be your own chips: it wins what players lose, and pays what they win.',
    heading: '{name} · bank {n}',
    open: 'Open a table',
    name: 'Name',
    bank: 'Chips in the bank',
    minimum: 'Smallest bet',
    maximum: 'Largest bet',
    odds: 'Odds',
    time: 'Seconds for bets',
    rules: 'Game',
    standard: 'Craps',
    crapless: 'Crapless craps',
    go: 'Open it',
    amount: 'Chips',
    fund: 'Add',
    draw: 'Draw',
    close_table: 'Close the table',
    visit: 'Go there',
    done: {
      fund: 'Added {n} chips to the bank.',
      draw: 'Drew {n} chips from the bank.',
      close_table: 'The table closes once its bets are decided. Its bank then returns to you.',
    },
  },

  about: {
    title: 'About',
    what: 'This page holds your key, signs your bets and checks every roll itself.',
    network: 'Network',
    height: 'Block',
    validators: 'Validators',
    quorum: '{n}, of which {quorum} must agree',
    waiting: 'Waiting for',
  },
};
