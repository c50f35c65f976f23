// Generates `api.d.ts`, the types of the local API, from its OpenAPI description.
import { readFile, writeFile } from 'node:fs/promises';
import { compile } from 'json-schema-to-typescript';

const source = await readFile(new URL('../host/src/api/openapi.json', import.meta.url), 'utf8');
// The library reads draft 7, which has `definitions` and writes tuples with `items`.
const draft7 = source.replaceAll('#/components/schemas/', '#/definitions/').replaceAll('"prefixItems"', '"items"');
const schema = { definitions: JSON.parse(draft7).components.schemas };
const options = { unreachableDefinitions: true, additionalProperties: false, format: false };
await writeFile(new URL('api.d.ts', import.meta.url), await compile(schema, 'Api', options));
