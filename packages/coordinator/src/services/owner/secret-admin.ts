/** The owners' service for imported secrets: lists their names and applies approved changes. */
import { field } from '@witan/core';
import { PURGE_ITEMS_MAX, UNUSED_ITEMS } from '@witan/manifest';
import { SecretService } from '@witan/protocol';
import { forgottenVersion, unusedItems } from '@witan/state-machine';
import { serviceRegistration, type ServiceRegistration } from '@witan/transport';
import type { PeerClaims } from '../../evidence/rules.ts';
import { changeFromWire } from '../../peers/operation-wire.ts';
import { malformed } from '../../peers/wire.ts';
import { commit } from '../write/commit.ts';
import { currentView, type ServiceContext } from '../context.ts';
import { acceptable } from '../refusals.ts';
import { publicPartsOf } from './public-certificate.ts';
import { anchorsOf } from './volume-admin.ts';

/** Records in one page. Each takes at most 400 bytes. */
const PAGE_RECORDS = 4096;

export function secretService(context: ServiceContext): ServiceRegistration<PeerClaims> {
  return serviceRegistration<typeof SecretService, PeerClaims>(SecretService, {
    listSecrets: async ({ skip }) => {
      const view = await currentView(context);
      const records = view.secrets.records();
      const page = records.slice(skip, skip + PAGE_RECORDS);
      // Anybody can list secrets, so this names each field.
      const secrets = page.map(({ name, version, value, timeMs, given, leftOver = false }) => ({
        name,
        version: BigInt(version),
        deleted: value === undefined,
        timeMs: BigInt(timeMs),
        application: given?.application ?? '',
        leftOver,
      }));
      return {
        ...anchorsOf(context),
        secrets,
        hasMore: skip + page.length < records.length,
        forgottenVersion: BigInt(forgottenVersion(view)),
      };
    },

    listUnused: async ({ skip }) => {
      const items = unusedItems(await currentView(context));
      const end = Math.min(skip + PAGE_RECORDS, items.length);
      const lists: Uint8Array[] = [];
      for (let at = skip; at < end; at += PURGE_ITEMS_MAX)
        lists.push(field.encode(UNUSED_ITEMS, items.slice(at, at + PURGE_ITEMS_MAX)));
      return { ...anchorsOf(context), lists, total: items.length };
    },

    getPublicCertificate: async ({ name }) => ({
      ...publicPartsOf(await currentView(context), name),
      ...anchorsOf(context),
    }),

    changeSecrets: async (request) => {
      const operation = acceptable(() => {
        if (request.update === undefined) throw malformed('change');
        return changeFromWire(request, { case: 'secrets', value: request.update });
      });
      await commit(context, operation, 'secrets-changed');
      context.counters.count('imported_secret_changes');
      return anchorsOf(context);
    },
  });
}
