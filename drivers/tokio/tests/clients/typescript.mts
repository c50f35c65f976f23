// Plays a roll with the types that openapi-typescript wrote. Checked and run by `clients.sh`.
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import createClient from 'openapi-fetch';
import type { components, paths } from './api.mjs';

type Schemas = components['schemas'];

const MAX_RETRIES = 30;

const headers = { Authorization: `Bearer ${process.env.token}` };
const api = createClient<paths>({ baseUrl: process.env.url, headers });

/** Returns the body of a successful response. */
async function read<T>(request: Promise<{ data?: T; error?: Schemas['FailureBody'] }>): Promise<T> {
  const { data, error } = await request;
  assert(data, error?.error.message);
  return data;
}

/** Sends an operation. The three clients together exceed the rate limit on opening tables, so it retries when told to. */
async function send(operation: Schemas['OperationRequest']) {
  for (let retries = 0; ; retries += 1) {
    const response = await api.POST('/v1/transactions', { body: { operation, wait: true } });
    const failure = response.error?.error;
    if (failure?.effect !== 'none' || !failure.retry_after_ms || retries === MAX_RETRIES) return response;
    await sleep(failure.retry_after_ms);
  }
}

/** Submits an operation, and waits until it is final. */
async function submit(operation: Schemas['OperationRequest']): Promise<Schemas['FinalPlay']> {
  let played = await read(send(operation));
  while (played.state === 'waiting') {
    const params = { path: { id: played.id }, query: { wait: true } };
    played = await read(api.GET('/v1/transactions/{id}', { params }));
  }
  assert(played.state === 'final', JSON.stringify(played));
  return played;
}

/** Opens a table, and returns its state. */
async function openTable(rules: Schemas['House']): Promise<Schemas['HostedTable']> {
  const { table } = await submit({ type: 'open_table', name: 'typescript', bank: '20,000', rules });
  return read(api.GET('/v1/tables/{table}', { params: { path: { table: table! } } }));
}

const { id: table, rules } = await openTable({ odds: '10x', bar: 'two', limits: { field: { min: 5 } }, window_ms: 0 });
assert.deepEqual([rules.odds.four_ten, rules.bar, rules.limits.field.min], ['10:1', 'two', 5]);
// JavaScript has rounded "unlimited".
assert.equal(rules.limits.field.max_win, 2 ** 64);
assert.deepEqual((await openTable(rules)).rules, rules);

await submit({ type: 'sit', table });
for (const bet of ['pass', 'field']) await submit({ type: 'bet', table, round: 1, bet, amount: 10 });
const played = await submit({ type: 'roll', table, round: 1 });
const params = { path: { table, round: 1 } };
const receipt = await read(api.GET('/v1/tables/{table}/rolls/{round}/receipt', { params }));
assert.deepEqual(receipt.dice, played.roll?.dice);
const field = receipt.bets.find(({ bet }) => bet === 'field');
assert.equal(field?.stake, 10);
writeFileSync('receipt.json', JSON.stringify(receipt));

await read(api.POST('/v1/chat', { body: { table, text: 'hello' } }));
assert.deepEqual((await read(api.POST('/v1/changes', { body: { upgrade: {} } }))).proposals, []);
assert.equal((await read(api.GET('/v1/status'))).network, receipt.network);

export const mistakes: [Schemas['House'], Schemas['House'], Schemas['OperationRequest']] = [
  // @ts-expect-error There is no such rule.
  { limits: { line: { most: 5 } } },
  // @ts-expect-error There is no such value.
  { bar: 'four' },
  // @ts-expect-error A bet needs an amount.
  { type: 'bet', table, round: 1, bet: 'pass' },
];

console.log(`table ${table}: dice ${receipt.dice}, field ${field?.result}, paid ${receipt.paid}`);
